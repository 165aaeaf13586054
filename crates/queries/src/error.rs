//! Why a query can't be answered.

/// Each text says what is wrong, and how to correct the query.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// It names a node, check or incident that doesn't exist.
    #[error("{0}")]
    NotFound(String),
    /// It is ambiguous, or asks about something that isn't measured.
    #[error("{0}")]
    Invalid(String),
}
