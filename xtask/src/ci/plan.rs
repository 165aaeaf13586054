//! Which tier and jobs a run includes.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    /// Every test that isn't marked `#[ignore = "full tier: …"]`.
    Short,
    /// Every test, the protobuf generator, `cargo install`, an upgrade from the last release, and a
    /// Kubernetes cluster.
    Full,
}

/// A part of CI that can run on a machine of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Job {
    Lint,
    Test,
    Simulator,
    System,
}

const JOBS: [(&str, Job); 4] = [
    ("lint", Job::Lint),
    ("test", Job::Test),
    ("simulator", Job::Simulator),
    ("system", Job::System),
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) tier: Tier,
    jobs: Vec<Job>,
}

impl Plan {
    /// Parses `[full] [JOB...]`. Without a job, the plan includes all of them.
    pub(super) fn parse(arguments: &[String]) -> Result<Self, String> {
        let mut plan = Self { tier: Tier::Short, jobs: Vec::new() };
        for argument in arguments {
            match JOBS.iter().find(|(name, _)| name == argument) {
                Some((_, job)) => plan.jobs.push(*job),
                None if argument == "full" => plan.tier = Tier::Full,
                None => {
                    return Err(format!("unknown tier or job: {argument}; see `.ci/run --help`"));
                }
            }
        }
        if plan.jobs.is_empty() {
            plan.jobs.extend(JOBS.map(|(_, job)| job));
        }
        Ok(plan)
    }

    pub(super) fn includes(&self, job: Job) -> bool {
        self.jobs.contains(&job)
    }
}

impl Tier {
    /// The flags that make a test program run this tier.
    pub(super) fn test_flags(self) -> &'static [&'static str] {
        match self {
            Self::Short => &[],
            Self::Full => &["--include-ignored"],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Plan, String> {
        Plan::parse(&Vec::from_iter(line.split_whitespace().map(str::to_owned)))
    }

    #[test]
    fn a_run_includes_every_job_unless_some_are_named() {
        let all = vec![Job::Lint, Job::Test, Job::Simulator, Job::System];
        for (line, tier, jobs) in [
            ("", Tier::Short, all.clone()),
            ("full", Tier::Full, all),
            ("lint test", Tier::Short, vec![Job::Lint, Job::Test]),
            ("system full", Tier::Full, vec![Job::System]),
        ] {
            assert_eq!(parse(line), Ok(Plan { tier, jobs }), "{line}");
        }
    }

    #[test]
    fn a_misspelt_tier_is_refused() {
        assert!(parse("ful").is_err_and(|error| error.contains("ful;")));
    }
}
