//! The rules that say which nodes must reach each other.

use super::*;

#[test]
fn a_program_can_make_and_read_rules() {
    frozen_struct! { Breach: since: Time, target: NodeName }
    traits! { Breach: Clone, Debug, Eq }

    has_fields! { Limits: rtt: Option<Duration> }
    traits! { Limits: Copy, Debug, Default, Eq }
    let _: fn(&Limits) -> Option<f64> = Limits::loss;

    frozen_enum! { Need: Forbidden, NotRequired, Required }
    traits! { Need: Copy, Debug, Eq }
    let _: fn(Need) -> &'static str = Need::as_str;

    frozen_struct! { NeverOutcome:
        ambiguous: u32, breaches: Vec<Breach>, closed: u32, open: u32, port: Option<u16>,
        rule: RuleId,
    }
    traits! { NeverOutcome: Clone, Debug, Eq }

    frozen_struct! { ReachOutcome: digest: u32, never: Vec<NeverOutcome>, worked: Vec<u32> }
    traits! { ReachOutcome: Clone, Debug, Default, Eq }

    traits! { Role: Clone, Debug, Default, Ord }

    traits! { Rule: Clone, Debug, Display, Eq }
    let _: fn(RuleKind, Side, Side, bool) -> Rule = Rule::between;
    let _: fn(&Rule) -> RuleId = Rule::id;
    let _: fn(&Rule) -> bool = Rule::is_both_ways;
    let _: fn(&Rule) -> RuleKind = Rule::kind;
    let _: fn(&Rule) -> Limits = Rule::limits;
    let _: fn(RuleKind, &str) -> Result<Rule, RuleError> = Rule::parse;
    let _: fn(&Rule) -> Option<u16> = Rule::port;
    let _: fn(RuleKind, &str) -> Rule = Rule::same;
    let _: fn(&Rule) -> Option<&str> = Rule::same_key;
    let _: fn(&Rule) -> Option<[&Side; 2]> = Rule::sides;

    traits! { RuleError: Clone, Eq, Error }

    let _ = |RuleId(number): RuleId| -> (u32, RuleId) { (number, RuleId(number)) };
    traits! { RuleId: Copy, Debug, Ord }

    frozen_enum! { RuleKind: Never, Reach }
    traits! { RuleKind: Copy, Debug, Eq }
    let _: fn(RuleKind) -> &'static str = RuleKind::as_str;

    traits! { Rules: Clone, Debug, Default, Eq }
    let _: Rules = Rules::NONE;
    let _: fn(&Rules) -> &[Rule] = Rules::all;
    let _: for<'a> fn(&'a Rules, &Role, &Role) -> Option<&'a Rule> = Rules::deciding;
    let _: fn(&Rules) -> u32 = Rules::digest;
    let _: fn(&Rules) -> bool = Rules::is_empty;
    let _ = |rules: &Rules, one: &Role, other: &Role| items::<usize>(rules.matching(one, other));
    let _: fn(&Rules, &Role, &Role) -> Need = Rules::need;
    let _: fn(Vec<Rule>) -> Result<Rules, TooManyRules> = Rules::new;
    let _: fn(&Rules, &Record, &Record) -> bool = Rules::requires;
    let _: fn(&Rules, &Record) -> Role = Rules::role;

    frozen_enum! { Side: All, Label(String, String), Node(NodeName) }
    traits! { Side: Clone, Debug, Display, Ord }
    let _: fn(&Side, &Record) -> bool = Side::has;

    traits! { TooManyRules: Copy, Eq, Error }
}
