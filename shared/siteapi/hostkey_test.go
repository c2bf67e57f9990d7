package siteapi

import (
	"crypto/ed25519"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

func newHostKey(t testing.TB) ssh.Signer {
	_, key, _ := ed25519.GenerateKey(nil)
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return signer
}

func hostKeyChange(t testing.TB, old, next ssh.Signer) string {
	line, err := SignHostKeyChange(old, next.PublicKey())
	if err != nil {
		t.Fatal(err)
	}
	return line
}

func TestFollowHostKey(t *testing.T) {
	a, b, c, thief := newHostKey(t), newHostKey(t), newHostKey(t), newHostKey(t)
	ab, bc, stolen := hostKeyChange(t, a, b), hostKeyChange(t, b, c), hostKeyChange(t, a, thief)
	forged := strings.Replace(ab, strings.Fields(ab)[1], strings.Fields(stolen)[1], 1)
	for name, x := range map[string]struct {
		changes string
		want    ssh.Signer
		used    string
	}{
		"none": {"", a, ""}, "two": {ab + bc, c, ab + bc}, "a gap": {bc, a, ""}, "another key in the line": {forged, a, ""},
		"a key that was replaced": {ab + stolen, b, ab}, "damaged lines": {"x\n" + ab[:200] + "\n" + ab, b, ab},
	} {
		if got, used := FollowHostKey(a.PublicKey(), x.changes); HostKeyText(got) != HostKeyText(x.want.PublicKey()) || used != x.used {
			t.Errorf("%s: %s by %q; want %s by %q", name, HostKeyText(got), used, HostKeyText(x.want.PublicKey()), x.used)
		}
	}
}

func FuzzFollowHostKey(f *testing.F) {
	pinned := newHostKey(f)
	f.Add(hostKeyChange(f, newHostKey(f), pinned))
	f.Fuzz(func(t *testing.T, changes string) {
		if _, used := FollowHostKey(pinned.PublicKey(), changes); used != "" {
			t.Errorf("%q is accepted without the pinned key's signature", used)
		}
	})
}
