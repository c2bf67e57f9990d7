package nodestest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestNewKeys replaces the keys twice. A node that joins later, and a restored node, still decrypt older secrets, and lead
// a site from its pinned host key to the current key.
func TestNewKeys(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, stolen *coordtest.Node) {
		site := a.AddSite("brest")
		pinned, _, _, _, err := ssh.ParseAuthorizedKey([]byte(site.SFTP[0].HostKey))
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			a.Create("trial", "PHASE", "RUN", "password", "before the theft")
		}
		wantEqualStates(t, a, 3)
		stop(t, a, b, stolen)
		for range 2 {
			r := coordinator.Rebuild{Dir: a.Config.Dir, NewKeys: true, Logger: a.Config.Logger}
			if err := coordinator.Recover(t.Context(), r, a.Config.Dial); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{"cluster.key", "ssh_host_ed25519_key", "ssh_host_ed25519_key.pub", "ca.key", "node.key"} {
			old, _ := os.ReadFile(filepath.Join(stolen.Config.Dir, "pki", name))
			if now, err := os.ReadFile(filepath.Join(a.Config.Dir, "pki", name)); err != nil || bytes.Equal(now, old) {
				t.Errorf("%s is not new: %v", name, err)
			}
		}

		wantToWork := func(n *coordtest.Node) {
			t.Helper()
			site.UseNode(n)
			server := site.Poll(0, 0).SFTP[0]
			if key, used := siteapi.FollowHostKey(pinned, server.HostKeyChanges); siteapi.HostKeyText(key) != server.HostKey ||
				strings.Count(used, "\n") != 2 {
				t.Errorf("%+v; want two changes that lead to its key", server)
			}
			time.Sleep(5 * time.Minute) // simulated; another site never reports
			if got, status := site.TakeLease().Secrets(); fmt.Sprint(got) != "map[password:[before the theft]]" {
				t.Errorf("the site gets %v with status %d; want the secret", got, status)
			}
		}
		first := startWith(t, a.Config)
		joined := first.AddNode(simulated)
		backup, _ := takeBackup(t, joined)
		joined.Lead()
		wantToWork(joined)
		stop(t, first, joined)

		cfg := coordtest.NewConfig(t, simulated, coordtest.WithPeers)
		if err := restoreInto(t.Context(), cfg, backup); err != nil {
			t.Fatal(err)
		}
		wantToWork(startWith(t, cfg))
	})
}
