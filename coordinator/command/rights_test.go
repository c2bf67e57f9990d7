package command

import (
	"testing"

	"google.golang.org/protobuf/proto"
)

func TestRightsNeedTheirLevel(t *testing.T) {
	portals := []string{"https://portal.example.org"}
	for _, body := range []proto.Message{
		&CreateJob{Portals: portals}, &StartRows{Jobs: []*CreateJob{{Portals: portals}}}, &UpdateJob{Portals: portals},
		&RunJob{Portals: portals}, &SaveCredential{Credential: &Credential{Portals: portals}},
		&AddLink{Transfers: true}, &SetAccess{ByOperator: true}, &GrantSites{ByOperator: true},
	} {
		if got := New("alice", body).NeededLevel(); got != LevelThirdRelease {
			t.Errorf("%T needs level %d, want %d", body, got, LevelThirdRelease)
		}
	}
}
