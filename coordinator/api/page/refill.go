package page

import (
	"bytes"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"
	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// Refill puts a form that was not carried out back into its page, with what the user typed and what was wrong.
type Refill struct {
	Action   string              // path to which the form was sent
	Values   url.Values          // as they were sent
	Messages map[string][]string // by the name of their field; "" is for the whole form
	Once     string              // if set, the form keeps it, so that it counts as the same one
	Conflict string              // the field whose stored value the messages show, so that sending the form again replaces it
	IsNews   bool                // the messages are no errors

	isDone bool
}

type refillKey struct{}

// Show answers with the page from which the form was sent. get answers the request once it has been turned into one for
// that page. If Show returns false, there is no such page, and the caller must answer.
func (r *Refill) Show(c *fiber.Ctx, get func()) bool {
	address := formAddress(c)
	if address == "" {
		return false
	}
	sent := c.Request()
	target := string(sent.RequestURI())
	c.Locals(refillKey{}, r)
	sent.Header.SetMethod(fiber.MethodGet)
	sent.SetRequestURI(strings.TrimPrefix(address, Root(c)))
	get()

	sent.Header.SetMethod(fiber.MethodPost)
	sent.SetRequestURI(target)
	c.Locals(refillKey{}, nil)
	if !r.isDone {
		c.Response().ResetBody()
		c.Response().Header.Del(fiber.HeaderLocation)
		c.Response().Header.Del(fiber.HeaderContentEncoding)
	}
	return r.isDone
}

// refill returns a page with the Refill of the request in it, if there is one.
func refill(c *fiber.Ctx, page []byte) ([]byte, error) {
	r, _ := c.Locals(refillKey{}).(*Refill)
	if r == nil {
		return page, nil
	}
	document, err := html.Parse(bytes.NewReader(page))
	if err != nil {
		return nil, err
	}
	for main := range elements(document, atom.Main) {
		setAttribute(main.Parent, "data-from", Address(c))
		setAttribute(main, "data-refilled", "")
		for field := range elements(main, atom.Input, atom.Select, atom.Textarea) {
			removeAttribute(field, "autofocus")
		}
		r.fill(main)
		r.isDone = true
	}
	var out bytes.Buffer
	err = html.Render(&out, document)
	return out.Bytes(), err
}

func (r *Refill) fill(main *html.Node) {
	form := r.findForm(main)
	shown := map[string]bool{"": true}
	var fields, typed []*html.Node
	if form != nil {
		fields = slices.Collect(elements(form, atom.Input, atom.Select, atom.Textarea))
		typed = slices.DeleteFunc(slices.Clone(fields), func(field *html.Node) bool { return !isTyped(field) })
	}
	if len(typed) == 1 && len(r.Messages) == 1 && r.Messages[""] != nil && r.Once == "" && !r.IsNews {
		r.Messages = map[string][]string{attribute(typed[0], "name"): r.Messages[""]}
	}

	for _, field := range fields {
		if name, isWas := strings.CutPrefix(attribute(field, "name"), wasPrefix); isWas && r.keepsWas(name, typed) {
			setAttribute(field, "value", r.Values.Get(wasPrefix+name))
		}
	}
	for _, field := range fields {
		name := attribute(field, "name")
		if name == onceField && r.Once != "" {
			setAttribute(field, "value", r.Once)
		}
		if !isTyped(field) {
			continue
		}
		isLost := r.fillField(field, name)
		if messages := r.Messages[name]; messages != nil && !shown[name] {
			note := r.note("small", messages)
			setAttribute(note, "id", "refusal-"+name)
			setAttribute(field, "aria-describedby", strings.TrimSpace(attribute(field, "aria-describedby")+" refusal-"+name))
			setAttribute(field, "aria-invalid", "true")
			setAttribute(field, "autofocus", "")
			insertAfter(field, note)
			shown[name] = true
		} else if isLost {
			insertAfter(field, element(atom.P, "form-note small muted", "This is not kept. Enter it again."))
		}
	}

	general := r.Messages[""]
	for name, messages := range r.Messages {
		if !shown[name] {
			general = append(general, messages...)
		}
	}
	if general == nil {
		return
	}
	note, into := r.note("notice", general), main
	if len(typed) > 0 {
		into = form
	}
	setAttribute(note, "tabindex", "-1")
	setAttribute(note, "autofocus", "")
	into.InsertBefore(note, into.FirstChild)
	reveal(note)
}

// keepsWas reports whether a field stays a change of the value that the user saw first. Otherwise the next save would undo
// what others have changed since. Boxes need no such memory, because each one that the user left alone is up to date.
func (r *Refill) keepsWas(name string, typed []*html.Node) bool {
	shown := r.Values[wasPrefix+name]
	isText := slices.ContainsFunc(typed, func(field *html.Node) bool {
		return attribute(field, "name") == name && attribute(field, "type") != "checkbox"
	})
	return isText && name != r.Conflict && shown != nil && plain(shown...) != plain(r.Values[name]...)
}

// findForm returns the form that was sent, or nil. It has the same address and hidden values, and the most fields and
// buttons in common with it.
func (r *Refill) findForm(main *html.Node) (best *html.Node) {
	most := -1
	for form := range elements(main, atom.Form) {
		action, err := url.Parse(attribute(form, "action"))
		if err != nil || attribute(form, "method") != "post" || action.Path != "" && action.Path != r.Action {
			continue
		}
		if score := r.likeness(form); score > most {
			best, most = form, score
		}
	}
	return best
}

// likeness counts the fields that a form has in common with the one that was sent. It is -1 if it is another one.
func (r *Refill) likeness(form *html.Node) (score int) {
	for field := range elements(form, atom.Input, atom.Select, atom.Textarea, atom.Button) {
		name := attribute(field, "name")
		isSame := slices.Contains(r.Values[name], attribute(field, "value"))
		switch {
		case name == "", strings.HasPrefix(name, wasPrefix), strings.HasPrefix(name, "form."):
		case isTyped(field):
			if r.Values.Has(name) || r.Messages[name] != nil {
				score++
			}
		case isSame:
			score += 2
		case attribute(field, "type") == "hidden":
			return -1
		}
	}
	return score
}

// fillField gives a field what was sent, unless the user left it alone. It returns true for a secret, which it leaves out.
func (r *Refill) fillField(field *html.Node, name string) (isLost bool) {
	sent, kind := r.Values[name], attribute(field, "type")
	shown, isStored := r.Values[wasPrefix+name]
	if kind == "password" || hasAttribute(field, "data-secret") {
		return plain(sent...) != ""
	}
	value := "on"
	if hasAttribute(field, "value") {
		value = attribute(field, "value")
	}
	isBox := kind == "checkbox" || kind == "radio"
	switch {
	case isBox && isStored && slices.Contains(words(shown), value) == slices.Contains(sent, value):
		return false
	case !isBox && (sent == nil || isStored && plain(shown...) == plain(sent...)):
		return false
	case isBox:
		setFlag(field, "checked", slices.Contains(sent, value))
	case field.DataAtom == atom.Select:
		for option := range elements(field, atom.Option) {
			setFlag(option, "selected", slices.Contains(sent, optionValue(option)))
		}
	case field.DataAtom == atom.Textarea:
		field.FirstChild, field.LastChild = nil, nil
		field.AppendChild(&html.Node{Type: html.TextNode, Data: strings.ReplaceAll(sent[0], "\r\n", "\n")})
	default:
		setAttribute(field, "value", sent[0])
	}
	if !isBox && len(sent) > 1 { // the next field of this name has the next value
		r.Values[name] = sent[1:]
	}
	setAttribute(field, "data-typed", "")
	return false
}

func (r *Refill) note(class string, messages []string) *html.Node {
	role := "status"
	if !r.IsNews {
		role, class = "alert", class+" error"
	}
	var sentences []string
	for _, message := range messages {
		sentences = append(sentences, Sentence(message))
	}
	note := element(atom.P, "form-note "+class, strings.Join(sentences, " "))
	setAttribute(note, "role", role)
	return note
}

// isTyped reports whether the user gives a field its value.
func isTyped(field *html.Node) bool {
	kind := attribute(field, "type")
	return field.DataAtom != atom.Button && attribute(field, "name") != "" && kind != "hidden" && kind != "submit"
}
