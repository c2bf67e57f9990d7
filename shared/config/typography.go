package config

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

var namedByte = lazyregexp.New(`U\+00[89A-F][0-9A-F]( '.')?`)

// explainSyntax improves a message of the parser, which names only the first byte of a character. rest is the text from
// the error on.
func explainSyntax(message string, rest []byte) string {
	if strings.Contains(message, "escape") {
		return message + "; for LaTeX or a path with backslashes, write the text in single quotes"
	}
	r, _ := utf8.DecodeRune(rest)
	switch {
	case r < utf8.RuneSelf || r == utf8.RuneError:
		return message
	case namedByte.MatchString(message):
		return namedByte.ReplaceAllLiteralString(message, usertext.Describe(r))
	}
	return message + "; found " + usertext.Describe(r)
}

// latexPattern matches common commands of LaTeX whose first letter is also an escape of TOML.
var latexPattern = lazyregexp.New(`(?:^|[^\\])(?:\\\\)*(\\(?:` +
	`theta|tau|times|text[a-z]*|tilde|tan|nu|nabla|neq|beta|bar|bf|begin|bullet|boldsymbol|frac|rho|rm|rangle|` +
	`right[a-z]*|eta|epsilon|ell|equiv|emph|exp|end))(?:[^A-Za-z]|$)`)

// lostLaTeX returns the first such command in a TOML string with its quotes, or "".
func lostLaTeX(raw []byte) string {
	if len(raw) == 0 || raw[0] != '"' || !bytes.ContainsRune(raw, '\\') {
		return ""
	}
	if m := latexPattern.FindSubmatch(raw); m != nil {
		return string(m[1])
	}
	return ""
}

// LaTeX returns warnings about the strings in which TOML has read a command of LaTeX as a control character.
func (p *Positions) LaTeX(file string) Errors {
	var all Errors
	for _, e := range p.entries {
		if e.latex != "" && len(all) < maxErrors {
			line, column := p.position(e.offset)
			all = append(all, &Error{
				File: file, Line: line, Column: column, Key: pathString(e.path),
				Problem: fmt.Sprintf("in double quotes, %s is read as a control character followed by %q; write "+
					"LaTeX in single quotes",
					e.latex, e.latex[2:]),
			})
		}
	}
	return all
}
