package keys

import (
	"encoding/json"
	"testing"
)

const explainAnswer = `{"key":"k","node":"n1","position":"e7c5ca42cd4bed7f","partition":927,
"layouts":[{"version":3,"name":"3-00000abc","owners":["n1"]},{"version":4,"name":"4-00000def","owners":["node-2"]}],
"phase":"copying","equal":false,"nodes":[
{"id":"n1","role":"owner","status":"alive","held":{"layout":"4-00000def","phase":"copying","copy":{"siblings":[
 {"dot":{"actor":"n1~0000000000000007.1","counter":3},"clock":{"n1~0000000000000007.1":3,"a~0000000000000001.1":2},"timestamp":"2026-11-26T15:41:18.5Z","bytes":5},
 {"dot":{"actor":"node-2~0000000000000009.1","counter":1},"clock":{},"timestamp":"2026-11-26T15:41:19Z","tombstone":true,"bytes":0},
 {"dot":{"actor":"node-2~0000000000000009.1","counter":2},"clock":{},"timestamp":"2026-11-26T15:41:20Z","expires":"2026-11-26T16:00:00Z","ended":true,"dropped":true,"bytes":0}]}}},
{"id":"node-2","role":"incoming","status":"dead","error":"connection refused"},
{"id":"n3","role":"fallback","status":"alive","held":{"layout":"3-00000abc","phase":"stable","copy":{"siblings":[]},
 "hint":{"owners":[{"id":"n1","since":"2026-11-26T10:00:00Z"},{"id":"node-2","data":true}],"kept":{"siblings":[
 {"dot":{"actor":"n1~0000000000000007.1","counter":3},"clock":{"n1~0000000000000007.1":3},"timestamp":"2026-11-26T15:41:18Z","bytes":5},
 {"dot":{"actor":"node-2~0000000000000009.1","counter":2},"clock":{},"timestamp":"2026-11-26T15:41:20Z","expires":"2026-11-26T16:00:00Z","ended":true,"bytes":7}]}}}},
{"id":"n4","role":"fallback","status":"alive","held":{"layout":"4-00000def","phase":"copying","copy":{"siblings":[]}}}]}`

func TestExplainText(t *testing.T) {
	var e explained
	if err := json.Unmarshal([]byte(explainAnswer), &e); err != nil {
		t.Fatal(err)
	}
	want := `key "k": position e7c5ca42cd4bed7f, partition 927
layout 3-00000abc, to be replaced: owners n1
layout 4-00000def, copying: owners node-2
the owners differ, or some have not answered
no answer from node-2: connection refused
n3 uses layout 3-00000abc, stable
n3 has a marker since 2026-11-26T10:00:00Z that n1 missed a write
n3 has a hint for node-2

NODE    ROLE      STATUS  HOLDS                 BYTES  DOT
n1      owner     alive   value                 5      n1~0000000000000007.1:3
n1      owner     alive   tombstone             0      node-2~0000000000000009.1:1
n1      owner     alive   dropped value         -      node-2~0000000000000009.1:2
node-2  incoming  dead    ?                     -      -
n3      fallback  alive   value (hint)          5      n1~0000000000000007.1:3
n3      fallback  alive   expired value (hint)  7      node-2~0000000000000009.1:2
n4      fallback  alive   nothing               -      -

DOT                          TIME                  EXPIRES               CLOCK
n1~0000000000000007.1:3      2026-11-26T15:41:18Z  -                     a~0000000000000001.1:2
                                                                         n1~0000000000000007.1:3
node-2~0000000000000009.1:1  2026-11-26T15:41:19Z  -                     -
node-2~0000000000000009.1:2  2026-11-26T15:41:20Z  2026-11-26T16:00:00Z  -
n1~0000000000000007.1:3      2026-11-26T15:41:18Z  -                     n1~0000000000000007.1:3
`
	if got := e.text("k", false); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestExplainOfTypes(t *testing.T) {
	const answer = `{"position":"1","partition":2,"layouts":[{"name":"1-a","owners":["n1","n2"]}],"phase":"stable","equal":false,"nodes":[
{"id":"n1","role":"owner","status":"alive","held":{"layout":"1-a","phase":"stable","copy":{"content":{"type":"set","members":2,"bytes":10},"siblings":[]}}},
{"id":"n2","role":"owner","status":"alive","missing":1,"refilling":true,"held":{"layout":"1-a","phase":"stable","copy":{"content":{"type":"set","members":1,"bytes":5},"siblings":[]},
 "hint":{"owners":[],"kept":{"content":{"type":"map","fields":3,"bytes":7}}}}},
{"id":"n3","role":"owner","status":"alive","held":{"layout":"1-a","phase":"stable","copy":{"content":{"type":"counter","value":-5,"bytes":9}}}}]}`
	var e explained
	if err := json.Unmarshal([]byte(answer), &e); err != nil {
		t.Fatal(err)
	}
	want := `key "k": position 1, partition 2
layout 1-a, stable: owners n1, n2
the owners differ, or some have not answered
n2 is missing 1 change that others have; it is refilling its disk

NODE  ROLE   STATUS  HOLDS                 BYTES  DOT
n1    owner  alive   set, 2 members        10     -
n2    owner  alive   set, 1 member         5      -
n2    owner  alive   map, 3 fields (hint)  7      -
n3    owner  alive   counter at -5         9      -
`
	if got := e.text("k", false); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
