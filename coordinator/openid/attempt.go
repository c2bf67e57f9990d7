package openid

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"consort/coordinator/pki"
)

// attempt is one login, as the browser keeps it in a signed cookie. Its secrets are derived from a random seed, so that
// the cookie does not reveal them.
type attempt struct {
	Seed  string
	Begun time.Time `json:",omitzero"`
	Next  string
	// AsksAgain means that the provider was told to ask for a login, even if it remembers one.
	AsksAgain bool `json:",omitempty"`

	// These are set while the user is asked to confirm the identity.
	Subject string `json:",omitempty"` // without the issuer
	Email   string `json:",omitempty"` // verified
	// Groups has the shortValue of each mapped value of the groups claim. They last until GroupsEnd.
	Groups        []string  `json:",omitempty"`
	GroupsEnd     time.Time `json:",omitzero"`
	GroupsUnknown bool      `json:",omitempty"`
}

// Each step of a login has its own keys, so that the cookie of one step is worth nothing in the other.
const (
	statePurpose   = "state"
	confirmPurpose = "confirmation"
)

func (p *Provider) derive(a attempt, purpose string) string {
	mac := hmac.New(sha256.New, p.key(purpose))
	mac.Write([]byte(a.Seed))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func (p *Provider) nonce(a attempt) string    { return p.derive(a, "nonce") }
func (p *Provider) verifier(a attempt) string { return p.derive(a, "verifier") }

// key returns a key of this provider alone, so that a login cannot begin at one provider and end at another.
func (p *Provider) key(purpose string) []byte {
	return p.secret.Key(strings.TrimSpace("openid " + purpose + " " + p.cfg.Name))
}

func (p *Provider) cookie(a attempt, purpose string) string {
	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false) // the cookie must stay below 4 kB
	_ = encoder.Encode(a)        // cannot fail
	return pki.Sign(p.key(purpose+"-cookie"), data.Bytes(), p.now().Add(CookieLife))
}

// findAttempt returns the attempt of a browser from which a value was derived for a purpose.
func (p *Provider) findAttempt(purpose, value string, cookies []string) (attempt, error) {
	for _, cookie := range cookies {
		var a attempt
		data, valid := pki.Verify(p.key(purpose+"-cookie"), cookie, p.now())
		if !valid || json.Unmarshal(data, &a) != nil {
			continue
		}
		if hmac.Equal([]byte(value), []byte(p.derive(a, purpose))) {
			return a, nil
		}
	}
	return attempt{}, fmt.Errorf("%w: the browser sent no cookie for this login", ErrEnded)
}
