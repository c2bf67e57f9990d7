package page

import (
	"bytes"
	"fmt"
	"html/template"
	"slices"
	"strings"

	"consort/coordinator/api/request"
)

// wasPrefix begins the name of a hidden field with the text that another field had when its page was shown.
const wasPrefix = "was."

// was returns that hidden field. A box has the text "on" or "".
func was(name, text string) template.HTML { return template.HTML(hidden(wasPrefix+name, text)) }

// Edit reads a form that changes stored values, so that it changes only what its user has changed. Its template has
// {{was NAME TEXT}} for each field.
type Edit struct {
	form *request.Form
	err  error
}

// IsEdit reports whether the body of a form has such hidden fields.
func IsEdit(body []byte) bool {
	return bytes.HasPrefix(body, []byte(wasPrefix)) || bytes.Contains(body, []byte("&"+wasPrefix))
}

// NewEdit returns the Edit of a form. It takes no fields out of it.
func NewEdit(form *request.Form) *Edit { return &Edit{form: form} }

// plain returns a text as a browser and its user may send it again without meaning a change.
func plain(values ...string) string {
	return strings.TrimSpace(strings.ReplaceAll(strings.Join(values, "\n"), "\r\n", "\n"))
}

// Text returns the text of a field, and whether it is to be stored. current is the text that a new page would show. If
// that is no longer the one that the user has changed, Err says so.
func (e *Edit) Text(name, current string) (value string, changed bool) {
	value, shown, current := plain(e.form.Values[name]...), plain(e.form.Values[wasPrefix+name]...), plain(current)
	if value == shown || value == current {
		return current, false
	}
	if shown != current && e.err == nil {
		e.err = AtField(name, Conflict(fmt.Sprintf(
			"nothing was saved, because this was changed to %q meanwhile; save again to replace it with yours", current)))
	}
	return value, true
}

// Words is Text for a list of names between blanks or commas, or for boxes of one name. It applies what the user has
// added and removed to the current list, so it meets no conflict.
func (e *Edit) Words(name string, current []string) (names []string, changed bool) {
	sent, shown := words(e.form.Values[name]), words(e.form.Values[wasPrefix+name])
	names = slices.DeleteFunc(slices.Clone(current), func(word string) bool {
		return slices.Contains(shown, word) && !slices.Contains(sent, word)
	})
	for _, word := range sent {
		if !slices.Contains(shown, word) && !slices.Contains(names, word) {
			names = append(names, word)
		}
	}
	return names, !slices.Equal(names, current)
}

func words(values []string) []string {
	return strings.Fields(strings.ReplaceAll(strings.Join(values, " "), ",", " "))
}

// Err returns the first conflict that Text has found, or nil.
func (e *Edit) Err() error { return e.err }
