package preview

import (
	"html"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/shared/lazyregexp"
)

// Jupyter draws formulas with a script. This file writes usual LaTeX as MathML, which browsers draw themselves.
// A formula with anything else is shown as its source, so that no part of it is lost.

const maxFormula = 2000 // bytes

// codeOrFormula finds formulas, and the places where a dollar is none. "$5 and $6" is no formula.
var codeOrFormula = lazyregexp.New("(?s)```.*?```|`[^`\n]*`|" + `\\\$|\$\$.+?\$\$|` +
	`\$[^\s$\x60](?:[^$\n\x60]*[^\s$\x60])?\$|` +
	`\\begin\{(?:equation|align|eqnarray)\*?\}.+?\\end\{(?:equation|align|eqnarray)\*?\}`)

var (
	texToken    = lazyregexp.New(`(?s)\\[a-zA-Z]+|\\.|\d+(?:\.\d+)?|.`)
	texEquation = lazyregexp.New(`^\\begin\{equation\*?\}|\\end\{equation\*?\}$`)
)

// pairs returns a table from words that alternate between key and value.
func pairs(words string) map[string]string {
	table, all := map[string]string{}, strings.Fields(words)
	for i := 0; i < len(all); i += 2 {
		table[`\`+all[i]] = all[i+1]
	}
	return table
}

var (
	texLetters = pairs(`alpha α beta β gamma γ delta δ epsilon ϵ varepsilon ε zeta ζ eta η theta θ vartheta ϑ iota ι
		kappa κ lambda λ mu μ nu ν xi ξ pi π rho ρ sigma σ tau τ upsilon υ phi ϕ varphi φ chi χ psi ψ omega ω
		Gamma Γ Delta Δ Theta Θ Lambda Λ Xi Ξ Pi Π Sigma Σ Phi Φ Psi Ψ Omega Ω
		hbar ℏ ell ℓ infty ∞ partial ∂ nabla ∇ AA Å odot ⊙ oplus ⊕ star ⋆ circ ∘ % %`)
	texOperators = pairs(`times × cdot ⋅ pm ± mp ∓ sim ∼ simeq ≃ approx ≈ propto ∝ equiv ≡ le ≤ leq ≤ ge ≥ geq ≥ ne ≠
		neq ≠ ll ≪ gg ≫ lesssim ≲ gtrsim ≳ in ∈ to → rightarrow → leftarrow ← Rightarrow ⇒ sum ∑ prod ∏ int ∫ oint ∮
		langle ⟨ rangle ⟩ prime ′ dots … ldots … cdots ⋯ mid ∣ perp ⊥ parallel ∥ { { } } | ‖`)
	texAccents   = pairs(`hat ^ bar ¯ overline ‾ vec → dot ˙ ddot ¨ tilde ~ mathring ˚`)
	texFunctions = lazyregexp.New(`^\\(log|ln|lg|exp|(arc)?(sin|cos|tan)h?|min|max|lim|det)$`)
)

// isFormula reports whether a text is one formula that can be drawn.
func isFormula(text string) bool {
	if len(text) > 2*maxFormula {
		return false
	}
	_, isDrawn := formulaHTML(text)
	return isDrawn && codeOrFormula.FindString(text) == strings.TrimSpace(text)
}

// formulaHTML returns a formula with its dollars as MathML, or else as its source.
func formulaHTML(source string) (markup string, isDrawn bool) {
	if inner := texEquation.ReplaceAllString(strings.Trim(source, "$"), ""); len(inner) <= maxFormula && inner != "" {
		f := &formula{tokens: texToken.FindAllString(inner, -1)}
		start := "<math>"
		if strings.HasPrefix(source, "$$") || source[0] == '\\' {
			start = `<math display="block">`
		}
		if markup = f.row(""); !f.isUnknown {
			return start + markup + "</math>", true
		}
	}
	return "<code>" + html.EscapeString(source) + "</code>", false
}

// formula converts the tokens of one formula.
type formula struct {
	tokens    []string
	isUpright bool
	isUnknown bool // it has something that cannot be drawn
}

func (f *formula) peek() string {
	for len(f.tokens) > 0 && strings.TrimSpace(f.tokens[0]) == "" {
		f.tokens = f.tokens[1:]
	}
	if len(f.tokens) == 0 {
		return ""
	}
	return f.tokens[0]
}

func (f *formula) next() string {
	token := f.peek()
	if token == "" {
		f.isUnknown = true
		return ""
	}
	f.tokens = f.tokens[1:]
	return token
}

// row converts the tokens up to end, and takes end too. "" is the end of the formula.
func (f *formula) row(end string) string {
	var markup strings.Builder
	wasUpright := f.isUpright
	for f.peek() != end && !f.isUnknown {
		markup.WriteString(f.withScripts())
	}
	if f.isUpright = wasUpright; end != "" {
		f.next()
	}
	return "<mrow>" + markup.String() + "</mrow>"
}

func (f *formula) withScripts() string {
	base, scripts := "<mrow></mrow>", map[string]string{}
	if f.peek() != "^" && f.peek() != "_" {
		base = f.atom()
	}
	for mark := f.peek(); (mark == "^" || mark == "_") && scripts[mark] == "" && !f.isUnknown; mark = f.peek() {
		f.next()
		scripts[mark] = f.argument()
	}
	name := "m"
	if scripts["_"] != "" {
		name += "sub"
	}
	if scripts["^"] != "" {
		name += "sup"
	}
	if name == "m" {
		return base
	}
	return element(name, base+scripts["_"]+scripts["^"])
}

func element(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }

// argument is atom, but takes only one digit, as in \frac12.
func (f *formula) argument() string {
	if token := f.peek(); len(token) > 1 && unicode.IsDigit(rune(token[0])) {
		f.tokens[0] = token[1:]
		return element("mn", token[:1])
	}
	return f.atom()
}

func (f *formula) atom() string {
	token := f.next()
	first, _ := utf8.DecodeRuneInString(token)
	switch {
	case token == "{":
		return f.row("}")
	case unicode.IsDigit(first):
		return element("mn", token)
	case unicode.IsLetter(first) && f.isUpright:
		return `<mi mathvariant="normal">` + token + "</mi>"
	case unicode.IsLetter(first):
		return element("mi", token)
	case token == "~":
		return thinSpace
	case first == '\\':
		return f.command(token)
	}
	f.isUnknown = f.isUnknown || strings.ContainsAny(token, "}&^_$%#")
	return `<mo stretchy="false">` + html.EscapeString(signs.Replace(token)) + "</mo>"
}

var (
	signs     = strings.NewReplacer("-", "−", "'", "′")
	stretched = strings.NewReplacer(` stretchy="false"`, "", ">.<", "><")
)

const thinSpace = `<mspace width="0.2em"></mspace>`

func (f *formula) command(name string) string {
	switch name {
	case `\frac`, `\dfrac`, `\tfrac`:
		above := f.argument()
		return element("mfrac", above+f.argument())
	case `\sqrt`:
		f.isUnknown = f.isUnknown || f.peek() == "["
		return element("msqrt", f.argument())
	case `\mathrm`, `\operatorname`:
		defer func(was bool) { f.isUpright = was }(f.isUpright)
		f.isUpright = true
		return f.argument()
	case `\mathbf`, `\boldsymbol`:
		return `<mrow style="font-weight:bold">` + f.argument() + "</mrow>"
	case `\text`, `\textrm`, `\mbox`:
		return f.text()
	case `\left`:
		markup := stretched.Replace(f.atom())
		markup += f.row(`\right`)
		return element("mrow", markup+stretched.Replace(f.atom()))
	case `\rm`:
		f.isUpright = true
		return "<mrow></mrow>"
	case `\displaystyle`, `\!`:
		return "<mrow></mrow>"
	case `\,`, `\;`, `\:`, `\ `:
		return thinSpace
	case `\quad`, `\qquad`:
		return `<mspace width="1em"></mspace>`
	}

	switch {
	case texLetters[name] != "":
		return element("mi", texLetters[name])
	case texOperators[name] != "":
		return `<mo stretchy="false">` + texOperators[name] + "</mo>"
	case texAccents[name] != "":
		return `<mover accent="true">` + f.argument() + element("mo", texAccents[name]) + "</mover>"
	case texFunctions.MatchString(name):
		return `<mo lspace="0.15em" rspace="0.15em">` + name[1:] + "</mo>"
	}
	f.isUnknown = true
	return ""
}

// text converts the argument of \text, in which blanks count.
func (f *formula) text() string {
	text := ""
	for isOpen := f.next() == "{"; isOpen && len(f.tokens) > 0 && !strings.ContainsAny(f.tokens[0], `\{$`); {
		token := f.tokens[0]
		if f.tokens = f.tokens[1:]; token == "}" {
			return element("mtext", strings.ReplaceAll(html.EscapeString(text), " ", "&nbsp;"))
		}
		text += token
	}
	f.isUnknown = true
	return ""
}
