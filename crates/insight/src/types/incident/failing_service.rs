//! What a headline says about services whose checks fail.

/// The services of an incident, and what's wrong with them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailingService {
    /// Such as `db and web`, or `the gateway 10.0.0.1`.
    pub name: String,
    /// How many services the name stands for.
    pub count: usize,
    /// What their checks show.
    pub symptom: ServiceSymptom,
}

/// What the failing checks of a service show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceSymptom {
    /// No node gets a response.
    Down,
    /// The service responds with errors, or its name or certificate is wrong.
    Failing,
    /// It works between its failures.
    Intermittent,
    /// Only some nodes get no response.
    Unreachable,
    /// A port that should be closed accepts connections.
    Open,
    /// No node can run the check.
    Unmeasured,
}

impl ServiceSymptom {
    /// All symptoms.
    pub const ALL: [Self; 6] = [
        Self::Down,
        Self::Failing,
        Self::Intermittent,
        Self::Unreachable,
        Self::Open,
        Self::Unmeasured,
    ];

    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::Failing => "failing",
            Self::Intermittent => "intermittent",
            Self::Unreachable => "unreachable",
            Self::Open => "open",
            Self::Unmeasured => "unmeasured",
        }
    }
}
