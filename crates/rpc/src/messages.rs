//! Generated from `proto/`, in a module for each package.

#![allow(
    missing_debug_implementations,
    missing_docs,
    unreachable_pub,
    unused_qualifications,
    elided_lifetimes_in_paths,
    non_camel_case_types,
    dead_code,
    unused_imports,
    clippy::all,
    clippy::pedantic,
    reason = "generated code: which of these it trips changes with its generator"
)]

/// The API of the Go program.
pub mod api {
    include!("messages/api.v1.rs");
}

/// How bots speak to each other.
pub mod mesh {
    include!("messages/mesh.v2.rs");
}

/// How old (Go) bots speak to each other.
pub mod mesh_v1 {
    include!("messages/mesh.v1.rs");
}

/// The health service of gRPC.
pub mod health {
    include!("messages/grpc.health.v1.rs");
}

/// The reflection service of gRPC.
pub mod reflection {
    include!("messages/grpc.reflection.v1.rs");
}

/// Metrics as Prometheus scrapes them.
pub mod exposition {
    include!("messages/metrics.exposition.rs");
}

/// Metrics as they are pushed by OTLP.
pub mod otlp {
    include!("messages/metrics.otlp.rs");
}

/// Metrics as they are pushed by Prometheus remote write.
pub mod remote_write {
    include!("messages/metrics.remote_write.rs");
}
