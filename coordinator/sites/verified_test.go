package sites

import (
	"crypto/ed25519"
	"testing"
	"time"

	"consort/shared/siteapi"
)

func TestKnownTokenEndsWithItsKeyAndItsTime(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	other, _, _ := ed25519.GenerateKey(nil)
	now := time.Unix(1e9, 0)
	token, err := siteapi.SignToken(private, "paris", "c1", now)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		cluster string
		later   time.Duration
		key     ed25519.PublicKey
		err     error
		want    string
	}{
		"again":           {"c1", 0, public, nil, "paris"},
		"revoked":         {"c1", 0, nil, ErrRevoked, ""},
		"new key":         {"c1", 0, other, nil, ""},
		"another cluster": {"c2", 0, public, nil, ""},
		"expired":         {"c1", time.Hour, public, nil, ""},
	} {
		var v verifiedTokens
		if _, err := v.verify(token, "c1", now, func(string) (ed25519.PublicKey, error) { return public, nil }); err != nil {
			t.Fatal(err)
		}
		got, err := v.verify(token, c.cluster, now.Add(c.later), func(string) (ed25519.PublicKey, error) { return c.key, c.err })
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: got site %q and %v, want site %q", name, got, err, c.want)
		}
	}
}
