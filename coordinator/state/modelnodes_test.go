package state

import (
	"bytes"
	"maps"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// nodesModel is the part of the model for nodes, invitations and the feature level.
type nodesModel struct {
	nowUs       int64 // of the current command
	nodes       map[string]modelNode
	invitations map[byte]modelInvitation // by the first byte of the token's hash
	level       uint32
	compared    uint64 // index of the newest comparison
}

type modelNode struct {
	level   uint32
	sinceUs int64
}

type modelInvitation struct {
	expiresUs int64
	usedBy    string
}

func newNodesModel() *nodesModel {
	return &nodesModel{nodes: map[string]modelNode{}, invitations: map[byte]modelInvitation{}, level: command.LevelFirst}
}

func drawNodeCommand(t *rapid.T) proto.Message {
	node := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "node")
	token := bytes.Repeat([]byte{rapid.ByteRange(1, 3).Draw(t, "token")}, 32)
	level := rapid.Uint32Range(command.LevelFirst, command.KnownLevel).Draw(t, "level")
	number := rapid.Int64Range(0, 9).Draw(t, "number")
	return rapid.SampledFrom([]proto.Message{
		&command.AdmitNode{TokenSha256: token, Node: node},
		&command.InviteNode{TokenSha256: token, LifeSeconds: 20 * number}, // each command takes a second
		&command.RemoveNode{Id: node},
		&command.Node{Id: node, Level: level},
		&command.Comparison{Index: uint64(number)},
		&command.FeatureLevel{Level: level},
		&command.Migrate{Finish: true},
		&command.MarkState{},
	}).Draw(t, "command")
}

func (m *nodesModel) apply(body proto.Message) command.Result_Code {
	switch c := body.(type) {
	case *command.InviteNode:
		if c.LifeSeconds == 0 {
			return command.Result_INVALID
		}
		if _, repeated := m.invitations[c.TokenSha256[0]]; !repeated {
			m.invitations[c.TokenSha256[0]] = modelInvitation{expiresUs: m.nowUs + c.LifeSeconds*1e6}
		}
	case *command.AdmitNode:
		i := m.invitations[c.TokenSha256[0]]
		if _, exists := m.nodes[c.Node]; exists || m.nowUs >= i.expiresUs || i.usedBy != "" && i.usedBy != c.Node {
			return command.Result_REFUSED
		}
		m.invitations[c.TokenSha256[0]] = modelInvitation{i.expiresUs, c.Node}
	case *command.Node:
		if m.nodes[c.Id].level != c.Level {
			m.nodes[c.Id] = modelNode{c.Level, m.nowUs}
		}
		m.endInvitationsOf(c.Id)
	case *command.RemoveNode:
		delete(m.nodes, c.Id)
		m.endInvitationsOf(c.Id)
	case *command.Migrate:
		if m.level < command.LevelSecondRelease {
			return command.Result_REFUSED
		}
	case *command.FeatureLevel:
		m.level = max(m.level, c.Level)
	case *command.Comparison:
		if m.level < command.LevelFirstRelease {
			return command.Result_REFUSED
		}
		m.compared = max(m.compared, c.Index)
	}
	return ok
}

func (m *nodesModel) endInvitationsOf(node string) {
	maps.DeleteFunc(m.invitations, func(_ byte, i modelInvitation) bool { return i.usedBy == node })
}

// step applies a random command to the store and to the model, compares them, and returns its entry.
func (m *nodesModel) step(t *rapid.T, w *testStore) Entry {
	body := drawNodeCommand(t)
	e := w.entry(command.New("", body))
	results, err := w.s.ApplyBatch([]Entry{e})
	if err != nil {
		t.Fatal(err)
	}
	m.nowUs = w.time
	if got, want := results[0].(*command.Result), m.apply(body); got.Code != want {
		t.Fatalf("%T %v: got %v, want %v; %+v", body, body, got, want, m)
	}

	stored, err := w.s.Nodes()
	got := newNodesModel()
	for _, n := range stored.Nodes {
		got.nodes[n.Id] = modelNode{n.Level, n.LevelSinceUs}
	}
	for _, i := range stored.Invitations {
		got.invitations[i.TokenSha256[0]] = modelInvitation{i.ExpiresUs, i.Node}
	}
	if err != nil || !maps.Equal(got.nodes, m.nodes) || !maps.Equal(got.invitations, m.invitations) ||
		len(stored.Nodes) != len(m.nodes) || w.s.Level() != m.level || stored.Comparison.GetIndex() != m.compared {
		t.Fatalf("after %T %v: level %d, %v, %v; want %+v", body, body, w.s.Level(), stored, err, m)
	}
	return e
}
