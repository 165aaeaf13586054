//! System tests: real bots with real time, real packets and third-party programs. `.ci/run` runs
//! them, and `cargo test` doesn't. They are one program, so that they are linked only once.

#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod dashboard;
mod support;

mod alerts {
    mod alertmanager;
    mod delivery;
    mod mail;
    mod overlapping_faults;
    mod silences;
    mod watchdog;
}

mod api {
    mod clients;
    mod pushed_metrics;
}

mod checks {
    mod protocols;
    mod services;
}

mod commands {
    mod demo;
    mod local_bot;
}

mod compatibility {
    mod go_false_reports;
    mod go_load;
    mod go_mixed_mesh;
}

mod configuration {
    mod mesh_file;
}

mod deploy {
    pub(crate) mod host_guides;
    mod packaged_files;
    mod quickstart;
}

mod history {
    mod durability;
    mod recovery;
}

mod mesh {
    mod expected_nodes;
    mod host_changes;
    mod logs;
    mod membership;
    mod proxies;
}

mod network {
    mod additional_networks;
    mod fault_location;
    mod packets;
    mod pulse;
    mod reachability_rules;
    mod routes;
}

mod security {
    mod flood;
    mod https;
    mod refused_nodes;
    mod resource_limits;
    mod strangers;
    mod tls;
    mod tls_clients;
}
