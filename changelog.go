// Package consort embeds CHANGELOG.md, which a coordinator serves with the manual. Package docs cannot do that, because
// a package embeds only files below its own folder. The programs are in cmd.
package consort

import _ "embed"

// Changelog is the text of CHANGELOG.md.
//
//go:embed CHANGELOG.md
var Changelog string
