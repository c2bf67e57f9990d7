package page

import (
	"iter"
	"slices"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// elements yields the elements of some kinds below a node.
func elements(root *html.Node, kinds ...atom.Atom) iter.Seq[*html.Node] {
	return func(yield func(*html.Node) bool) {
		for n := range root.Descendants() {
			if n.Type == html.ElementNode && slices.Contains(kinds, n.DataAtom) && !yield(n) {
				return
			}
		}
	}
}

func element(kind atom.Atom, class, text string) *html.Node {
	n := &html.Node{Type: html.ElementNode, DataAtom: kind, Data: kind.String()}
	setAttribute(n, "class", class)
	n.AppendChild(&html.Node{Type: html.TextNode, Data: text})
	return n
}

func findAttribute(n *html.Node, key string) int {
	return slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key })
}

func hasAttribute(n *html.Node, key string) bool { return findAttribute(n, key) >= 0 }

func attribute(n *html.Node, key string) string {
	if i := findAttribute(n, key); i >= 0 {
		return n.Attr[i].Val
	}
	return ""
}

func removeAttribute(n *html.Node, key string) {
	n.Attr = slices.DeleteFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key })
}

func setAttribute(n *html.Node, key, value string) {
	if i := findAttribute(n, key); i >= 0 {
		n.Attr[i].Val = value
		return
	}
	n.Attr = append(n.Attr, html.Attribute{Key: key, Val: value})
}

func setFlag(n *html.Node, key string, isSet bool) {
	if isSet {
		setAttribute(n, key, "")
	} else {
		removeAttribute(n, key)
	}
}

func optionValue(option *html.Node) string {
	if hasAttribute(option, "value") || option.FirstChild == nil {
		return attribute(option, "value")
	}
	return plain(option.FirstChild.Data)
}

// insertAfter puts a note below a field. A label and a paragraph cannot have one inside, and the line of a value with its
// unit has no room for it.
func insertAfter(field, note *html.Node) {
	for field.Parent.DataAtom == atom.Label || field.Parent.DataAtom == atom.P || field.Parent.DataAtom == atom.Span ||
		attribute(field.Parent, "class") == "value" {
		field = field.Parent
	}
	field.Parent.InsertBefore(note, field.NextSibling)
	reveal(note)
}

// reveal opens all that hides a node.
func reveal(n *html.Node) {
	for parent := range n.Ancestors() {
		if parent.DataAtom == atom.Details {
			setAttribute(parent, "open", "")
		}
	}
}
