package agent

import (
	"crypto/ed25519"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"consort/agent/agenttest"
	"consort/agent/staging"
	"consort/shared/siteapi"
)

// TestPusherSwitchesServer: if a server fails during an upload, the outputs go to the one that the coordinators name
// next, but only if its host key is pinned.
func TestPusherSwitchesServer(t *testing.T) {
	c := agenttest.New(t)
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	c.Trust(public)
	signer, err := ssh.NewSignerFromSigner(private)
	if err != nil {
		t.Fatal(err)
	}
	ref := c.Queue(c.Lease(agenttest.Code(agenttest.Hello)))
	gone := siteapi.SFTP{Address: "127.0.0.1:1", HostKey: c.SFTP.HostKey}
	p, err := newPusher(agenttest.Site, signer, []siteapi.SFTP{gone}, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	local := filepath.Join(t.TempDir(), "out")
	if err := os.WriteFile(local, []byte("hello"), 0o600); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		_, err := p.Push(t.Context(), staging.Upload{
			Job: ref.Job, Epoch: ref.Epoch, Files: []staging.File{{Local: local, Remote: "out", Size: 5}},
		})
		done <- err
	}()
	_, stranger, _ := ed25519.GenerateKey(nil)
	strangeSigner, err := ssh.NewSignerFromSigner(stranger)
	if err != nil {
		t.Fatal(err)
	}
	strange := siteapi.SFTP{Address: c.SFTP.Address,
		HostKey: strings.TrimSpace(string(ssh.MarshalAuthorizedKey(strangeSigner.PublicKey())))}
	if got := p.trusted([]siteapi.SFTP{strange}); len(got) != 1 || got[0].Addr != gone.Address {
		t.Fatalf("a server that is not pinned is used: %v", got)
	}
	p.SetServers(p.trusted([]siteapi.SFTP{strange, c.SFTP}))
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the push did not move to the new server")
	}
	if got := c.Output(ref, "out"); string(got) != "hello" {
		t.Errorf("got %q", got)
	}
}
