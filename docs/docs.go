// Package docs embeds the manual, which a coordinator serves at /help. No other program needs it.
package docs

import "embed"

// FS has the pages, and the pictures and the notebook that they link to.
//
//go:embed *.md */*.md images/*.png users/*.ipynb
var FS embed.FS
