# Conditions on the output of `canary-bot status --json`.

def green($nodes): .green and .nodes.visible == $nodes;
def quiet: .open_incidents == [] and .pairs.failed == 0;

# The verdict is about an incident that meets the condition.
def incident(condition):
    .quoted_incident as $id | any(.open_incidents[]; ($id == null or .id == $id) and condition);

# Advice and some remarks exist only as text, so this looks for a keyword in a verdict or a summary.
# Scenes that a workflow runs don't use it.
def mentions($keyword): .verdict // .summary | test($keyword);

# Conditions on an incident.

def is($kind): .kind == $kind or .subkind == $kind;
def blames($node): .culprit.node == $node;
def blames($one; $other): [.culprit.source, .culprit.target] | sort == [$one, $other];
def unreachable($node): is("node_unreachable") and blames($node);
def lacks_bot($node): is("bot_down") and blames($node);
def fails($scheme): any(.services.checks[]?; startswith($scheme + ":"));
def from_only($node): .services.nodes == [$node];
def from_all: .services.nodes | length == 4;
