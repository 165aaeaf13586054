//! How severe an incident is, and how sure the diagnosis is of it.

/// The severity of an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// Look soon.
    Warning,
    /// Act now.
    Critical,
}

impl Severity {
    /// All severities.
    pub const ALL: [Self; 2] = [Self::Warning, Self::Critical];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// How sure the model is: how much better the cause explains the matrix than the next best cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Confidence {
    /// Another cause explains the matrix about as well.
    Low,
    /// The cause explains the matrix better than any other.
    Medium,
    /// No other cause explains the matrix nearly as well.
    High,
}

impl Confidence {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
        }
    }
}
