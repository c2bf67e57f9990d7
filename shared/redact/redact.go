// Package redact removes secrets from messages. A server can repeat what it was sent: in an error, a link or a redirect.
package redact

import (
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/prov"
)

const (
	// minSecret is the length from which a secret cannot be in a message by chance.
	minSecret = 6
	// minStart is how much of a long secret is enough to find it in a message that was cut.
	minStart = 16
)

// Secrets are the texts that messages must not have. The zero value has none.
type Secrets struct{ texts []string }

// Add adds secrets, also as a URL spells them. It leaves out those that are so short that they may be ordinary words.
func (s *Secrets) Add(secrets ...string) {
	for _, secret := range secrets {
		if len(secret) >= minSecret {
			s.addSpellings(secret)
		}
	}
}

func (s *Secrets) addSpellings(text string) {
	s.texts = append(s.texts, slices.Compact([]string{text, url.PathEscape(text), url.QueryEscape(text)})...)
}

// AddKeys adds the values that prov.PublicURL removes from an address. A short one is found only after its name.
func (s *Secrets) AddKeys(address string) {
	start := strings.IndexAny(address, "?#")
	if start < 0 {
		return
	}
	for pair := range strings.FieldsFuncSeq(address[start+1:], func(r rune) bool { return strings.ContainsRune("&;#", r) }) {
		if prov.PublicURL("?"+pair) == "?"+pair {
			continue
		}
		_, value, _ := strings.Cut(pair, "=")
		plain, _ := url.PathUnescape(value) // empty if it is malformed
		if s.Add(slices.Compact([]string{value, plain})...); len(value) < minSecret {
			s.addSpellings(pair)
		}
	}
}

// Remove returns a message with "…" in place of each secret. It does not get longer.
func (s *Secrets) Remove(message string) string {
	hidden := make([]bool, len(message)) // secrets may overlap, so all are found before any is replaced
	for _, secret := range s.texts {
		start := secret[:min(len(secret), minStart)]
		for at := 0; ; at++ {
			next := strings.Index(message[at:], start)
			if next < 0 {
				break
			}
			at += next
			for i := 0; at+i < len(message); i++ {
				if (i >= len(secret) || message[at+i] != secret[i]) && utf8.RuneStart(message[at+i]) {
					break
				}
				hidden[at+i] = true
			}
		}
	}

	var b strings.Builder
	for i := range hidden {
		if !hidden[i] {
			b.WriteByte(message[i])
		} else if i == 0 || !hidden[i-1] {
			b.WriteString("…")
		}
	}
	return b.String()
}
