package agent

import (
	"crypto/ed25519"
	"log/slog"
	"testing"

	"golang.org/x/crypto/ssh"

	"consort/shared/siteapi"
)

func TestReplacedHostKeyIsNeverAcceptedAgain(t *testing.T) {
	var keys [3]ssh.Signer
	for i := range keys {
		_, key, _ := ed25519.GenerateKey(nil)
		keys[i], _ = ssh.NewSignerFromKey(key)
	}
	old, next, thief := keys[0], keys[1], keys[2]
	named := func(key ssh.Signer) []siteapi.SFTP {
		change, err := siteapi.SignHostKeyChange(old, key.PublicKey())
		if err != nil {
			t.Fatal(err)
		}
		return []siteapi.SFTP{{Address: "127.0.0.1:1", HostKey: siteapi.HostKeyText(key.PublicKey()), HostKeyChanges: change}}
	}
	cfg := Config{State: t.TempDir(), SFTP: named(old)}
	for _, offered := range [][]ssh.Signer{{next, thief}, {thief}} { // the second time after a restart
		pinned, err := cfg.PinnedSFTP()
		if err != nil {
			t.Fatal(err)
		}
		p, err := newPusher("paris", old, pinned, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range offered {
			p.acceptNewHostKey(named(key), cfg.hostKeysFile())
		}
		if !isPinned(p.pinned, next.PublicKey()) || isPinned(p.pinned, old.PublicKey()) || isPinned(p.pinned, thief.PublicKey()) {
			t.Errorf("pinned: %v; want only the key that was offered first", p.pinned)
		}
	}
}
