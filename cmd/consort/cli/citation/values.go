package citation

import (
	"errors"
	"net/url"
	"strings"
	"unicode"

	"consort/shared/lazyregexp"
	"consort/shared/study"
)

const licenceID = `\(*[A-Za-z0-9][A-Za-z0-9.+-]*\)*`

var (
	spdxExpression = lazyregexp.New(`^` + licenceID + `( (AND|OR|WITH) ` + licenceID + `)*$`)
	mailAddress    = lazyregexp.New(`[,;]?\s*[<(]?[^\s@<(]+@[^\s@]+\.[^\s@]+`)
	orcidAtEnd     = lazyregexp.New(`[\s,<(]*([^\s<(]*(?:orcid\.org|\d{4}-\d{4})[^\s>)]*)[>)]?$`)

	errORCID = errors.New("the ORCID iD must have the form 0000-0002-1825-0097")
)

// OneLine joins the words of some texts with single spaces.
func OneLine(texts ...string) string {
	isGap := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(strings.Join(texts, " "), "\uFFFD"), isGap), " ")
}

// CheckLicence checks the form of a licence. It does not know the list of SPDX.
func CheckLicence(text string) error {
	u, err := url.Parse(text)
	isOnWeb := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if isOnWeb && u.Host != "" || spdxExpression.MatchString(text) {
		return nil
	}
	return errors.New("a licence must be an SPDX identifier, such as CC-BY-4.0 or MIT, or a URL")
}

// ParseAuthor reads "Given Family", "Family, Given" or "{Organisation}", as in BibTeX. An ORCID iD may follow.
func ParseAuthor(text string) (study.Author, error) {
	a := study.Author{Name: OneLine(text)}
	if m := orcidAtEnd.FindStringSubmatch(a.Name); m != nil {
		a.Name = strings.TrimSuffix(a.Name, m[0])
		a.ORCID = study.ORCIDURL(m[1])
		if a.ORCID == "" {
			return a, errORCID
		}
	}

	family, given, hasComma := strings.Cut(a.Name, ",")
	switch {
	case !strings.ContainsFunc(a.Name, unicode.IsLetter):
		return a, errors.New("the name is missing")
	case mailAddress.MatchString(a.Name):
		return a, errors.New("a crate is public, so leave out the email address")
	case strings.HasPrefix(a.Name, "{") && strings.HasSuffix(a.Name, "}"):
		a.Name = strings.Trim(a.Name, "{ }")
		a.IsOrganisation = true
	case strings.Contains(given, ",") || strings.ContainsAny(a.Name, ";&") || strings.Contains(a.Name, " and "):
		return a, errors.New("repeat the flag for each author, and put the name of an organisation in {braces}")
	case hasComma: // the name stays as it was typed, because the comma could also precede "Jr."
		a.Family = OneLine(family)
		a.Given = OneLine(given)
	}
	return a, nil
}
