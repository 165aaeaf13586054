//! Kubernetes clusters.

use canary_bot::insight::cluster;

use super::*;

#[test]
fn a_program_can_describe_a_cluster() {
    frozen_enum! { Part:
        DnsPod(NodeName, SocketAddr), KubeProxy(IpAddr), Node(NodeName, IpAddr),
        NodePort(NodeName, SocketAddr), Service(Target),
    }
    traits! { Part: Clone, Debug, Eq }

    frozen_struct! { Platform:
        account: Option<(Live<Set>, PathBuf)>, has_nodes: bool, labels: Option<Labels>,
        parts: Vec<Part>, peers: Vec<Target>,
    }
    traits! { Platform: Clone, Debug, Default }

    has_fields! { cluster::Census:
        expected: usize, hides_dns_pods: bool, lacking: usize, missing: Vec<cluster::Missing>,
        namespace: String, problem: Option<cluster::Problem>,
    }
    traits! { cluster::Census: Clone, Debug, Default, Eq }
    let _: fn(&mut cluster::Census, &Snapshot) = cluster::Census::drop_present;

    has_fields! { cluster::Entry:
        address: Option<IpAddr>, aliases: Vec<u64>, census: Option<cluster::Census>, cluster: u64,
    }
    traits! { cluster::Entry: Clone, Debug, Default, Eq }
    let _ = |entry: &cluster::Entry| items::<u64>(entry.identities());
    let _: fn(&Row, Time) -> Option<cluster::Entry> = cluster::Entry::of;
    let _: fn(&cluster::Entry) -> Vec<u8> = cluster::Entry::pack;

    has_fields! { cluster::Missing:
        node: NodeName, phase: cluster::Phase, reason: String, since: Wall, state: cluster::State,
    }
    traits! { cluster::Missing: Clone, Debug, Eq }
    let _: fn(NodeName, Wall, cluster::Phase, (cluster::State, &str)) -> cluster::Missing =
        cluster::Missing::new;

    has_variants! { cluster::Phase: Delayed, Excused, Overdue, Waiting }
    traits! { cluster::Phase: Copy, Debug, Ord }

    has_variants! { cluster::Problem: Forbidden, Unavailable }
    traits! { cluster::Problem: Copy, Debug, Ord }

    has_variants! { cluster::State:
        NoPod, NotReady, Pending, Running, Stopped, Terminating, Unknown,
    }
    traits! { cluster::State: Copy, Debug, Eq }

    let _: usize = cluster::MISSING_LISTED_MAX;
    let _: fn() -> Id = cluster::pod_network_id;
}
