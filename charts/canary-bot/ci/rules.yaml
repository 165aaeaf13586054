# Rules about which nodes must reach each other, and an acceptance test of them.
auth: { existingSecret: { name: canary-api } }
reach: ["same:zone", "zone=a <-> zone=b#rtt=5ms&loss=0.1%"]
never: ["zone=a->zone=c:5432"]
test: { wait: 2m, nodes: 40 }
