package study

import (
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/prov"
	"consort/shared/userapi"
)

// ExpectedCredit returns CreditOf for a comparison with the credit that a crate states. Release 822ee551 hid keys by
// other rules, so a stated text that follows from the definition by those rules is kept.
func ExpectedCredit(d *definition.Definition, stated userapi.Credit) userapi.Credit {
	c := CreditOf(d)
	if c.Command == "" && isAsReleased(stated.Title, d.Title) {
		c.Title = stated.Title
	}
	if isAsReleased(stated.Command, d.CommandLine()) {
		c.Command = stated.Command
	}
	if isAsReleased(stated.Doc, d.Doc) {
		c.Doc = stated.Doc
	}
	return c
}

var (
	releasedURLs     = lazyregexp.New(`(?i)(https?|s?ftp|s3)://[^\s"'<>\\]*[?@#][^\s"'<>\\]*`)
	releasedRowNames = lazyregexp.New(`(?i)(https?|s?ftp|s3)___[^\s"'<>\\/]*~[^\s"'<>\\/]*`)
)

// isAsReleased hides keys in both texts, because prov.PublicURL knows more names of keys than the release did.
func isAsReleased(stated, original string) bool {
	hide := func(text string) string {
		text = releasedURLs.ReplaceAllStringFunc(text, prov.PublicURL)
		return releasedRowNames.ReplaceAllString(text, "hidden")
	}
	return hide(stated) == hide(original)
}
