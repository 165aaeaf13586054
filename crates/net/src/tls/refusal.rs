//! Explains why a verifier refuses a certificate.

use rustls::CertificateError;

pub(super) fn refused_for(kind: &CertificateError) -> &'static str {
    const UNEXPLAINED: &str = "other bots would refuse it";
    // rustls passes on most reasons in the error type of its verifier.
    let reason = match kind {
        CertificateError::Other(other) => other.0.downcast_ref::<webpki::Error>(),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            return "its signature algorithm is unknown or too weak, such as SHA-1; reissue it \
                with SHA-256";
        }
        _ => None,
    };
    reason.map_or(UNEXPLAINED, |reason| match reason {
        webpki::Error::CaUsedAsEndEntity => {
            "it is a CA certificate; a bot needs one with basicConstraints CA:FALSE"
        }
        webpki::Error::EndEntityUsedAsCa => {
            "a certificate in its chain lacks basicConstraints CA:TRUE"
        }
        webpki::Error::PathLenConstraintViolated => {
            "its chain exceeds a CA's path length constraint"
        }
        webpki::Error::NameConstraintViolation => {
            "the CA's name constraints don't allow the names in it"
        }
        webpki::Error::UnsupportedCertVersion => "it is not an X.509 version 3 certificate",
        webpki::Error::UnsupportedCriticalExtension => "it has an unknown critical extension",
        webpki::Error::MaximumPathDepthExceeded => "its certificate chain is too long",
        _ => UNEXPLAINED,
    })
}
