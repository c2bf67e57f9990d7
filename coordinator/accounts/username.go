package accounts

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"consort/coordinator/openid"
	"consort/coordinator/state"
)

// maxDerivedName is the length in bytes of a name that is made from other claims, without its number.
const maxDerivedName = 40

// newUserName returns the name for the new user with an identity: the name at the provider, or else one that is made
// from the e-mail address or the full name. It fails with ErrNoAccount if the person seems to have an account already.
// A second account would take the identity, which could then not be connected with the first one.
func (s *Service) newUserName(id openid.Identity) (string, error) {
	if state.ValidUser(id.Name) {
		if s.cfg.Accounts.User(id.Name) != nil {
			return "", fmt.Errorf("%w: another user here has your user name %.150q", ErrNoAccount, id.Name)
		}
		return id.Name, nil
	}
	if len(s.usersWithEmail(id.ClaimedEmail)) > 0 {
		return "", fmt.Errorf("%w: a user here has the email address %.150q, but the provider has not verified "+
			"that this address is yours",
			ErrNoAccount, id.ClaimedEmail)
	}

	mailbox, _, _ := strings.Cut(cmp.Or(id.Email, id.ClaimedEmail), "@")
	base := cmp.Or(plainName(mailbox), plainName(id.FullName), "user")
	name := base
	for n := 2; !state.ValidUser(name) || s.cfg.Accounts.User(name) != nil; n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	return name, nil
}

// plainName returns a name that everybody can type: "Émilie du Châtelet" becomes "emilie.du.chatelet". It is "" if the
// text has no Latin letters or digits.
func plainName(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return r
	}, norm.NFKD.String(latinLetters.Replace(strings.ToLower(text))))
	words := strings.FieldsFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	})
	name := strings.Join(words, ".")
	return strings.Trim(name[:min(len(name), maxDerivedName)], ".-")
}

// latinLetters replaces letters that Unicode does not split into a plain letter and an accent.
var latinLetters = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i")
