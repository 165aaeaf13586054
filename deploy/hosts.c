/* Linked into the static program. glibc loads the modules that /etc/nsswitch.conf names for hosts, such as myhostname, into a
   static program, too, where they crash if they belong to another glibc. Files and DNS are built in since glibc 2.34. */
#include <nss.h>

__attribute__((constructor)) static void look_up_hosts_without_modules(void) {
    __nss_configure_lookup("hosts", "files dns");
}
