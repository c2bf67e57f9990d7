package sites

import (
	"crypto/ed25519"
	"strings"
	"sync"
	"time"

	"consort/shared/siteapi"
)

// verifiedTokens has the tokens of sites that were valid in the present second. A site sends the same token with all
// requests of a second, and checking its signature costs more than most requests.
type verifiedTokens struct {
	mu     sync.Mutex
	second int64 // Unix time
	signer map[string]signer
}

type signer struct {
	site, cluster string
	key           ed25519.PublicKey
}

// verify is siteapi.VerifyToken. It calls keyOf for known tokens too, so a revocation counts at once.
func (v *verifiedTokens) verify(
	token, cluster string, now time.Time, keyOf func(site string) (ed25519.PublicKey, error),
) (string, error) {
	v.mu.Lock()
	if v.second != now.Unix() || v.signer == nil {
		v.second, v.signer = now.Unix(), map[string]signer{}
	}
	ofSecond := v.signer
	known, isKnown := ofSecond[token]
	v.mu.Unlock()
	if isKnown && known.cluster == cluster {
		if key, err := keyOf(known.site); err == nil && key.Equal(known.key) {
			return known.site, nil
		}
	}

	var key ed25519.PublicKey
	site, err := siteapi.VerifyToken(token, cluster, now, func(site string) (_ ed25519.PublicKey, err error) {
		key, err = keyOf(site)
		return key, err
	})
	if err == nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		ofSecond[strings.Clone(token)] = signer{site, cluster, key} // the token is in the buffer of a request
	}
	return site, err
}
