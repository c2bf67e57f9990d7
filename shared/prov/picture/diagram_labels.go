package picture

import (
	"net/url"
	gopath "path"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/usertext"
)

// labels returns the name and the subtitle of a node in full length.
func (d *diagram) labels(n *node) (name, what string) {
	if n.group != nil {
		return n.groupLabels()
	}
	if n.category == categoryRedacted {
		return "redacted", n.kind.String() + " you may not read"
	}
	if n.graph == nil {
		return cleanText(ids.WithoutOwners(n.id.Local)), n.kind.String() + ", not described here"
	}
	name = cleanText(d.scripts.Label(n.id, n.ownName()))
	switch n.category {
	case categoryJob:
		return name, n.attribute(prov.QName{Prefix: "uws", Local: "jobId"})
	case categoryAttempt:
		return name, joinNonEmpty(" ", d.className(n), prefixed("at ", n.attribute(fed("site"))))
	case categoryTransfer:
		what = joinNonEmpty(", ", n.attribute(fed("protocol")), n.sizeText())
		return "transfer " + n.attribute(fed("direction")), what
	case categoryParameter:
		return n.parameterLabel(name), d.className(n)
	case categoryContent:
		return shortHash(n.attribute(fed("sha256")), name), joinNonEmpty(", ", "SHA-256 content", n.sizeText())
	case categoryReplica:
		return "copy at " + n.attribute(fed("site")), d.className(n)
	case categoryDataset, categoryMember, categoryLog:
		if n.attribute(voprov("comment")) == prov.UnhashedNote {
			return name, "directory, not hashed"
		}
		return name, joinNonEmpty(", ", n.attribute(voprov("contentType")), n.sizeText())
	}
	return name, d.className(n)
}

// ownName returns the label of a node. If there is none, it returns its name, its file name or its id.
func (n *node) ownName() string {
	names := []prov.QName{nameLabel, voprov("name"), voprov("role"), voprov("title")}
	if n.category == categoryJob { // the label of a job contains its id
		names[0], names[1] = names[1], names[0]
	}
	for _, name := range names {
		if s := n.attribute(name); s != "" {
			return s
		}
	}
	location := n.attribute(prov.QName{Prefix: "prov", Local: "location"})
	if u, err := url.Parse(location); err == nil && len(gopath.Base(u.Path)) > 1 {
		return cleanText(gopath.Base(u.Path))
	}
	if unescaped, err := prov.Unescape(n.shortID()); err == nil {
		return cleanText(unescaped)
	}
	return cleanText(n.id.Local)
}

// shortID returns the id without the job that it begins with.
func (n *node) shortID() string {
	if _, tail, found := strings.Cut(n.id.Local, ".r."); found && n.id.Prefix == "ent" {
		return tail
	}
	return n.id.Local
}

func (n *node) attribute(name prov.QName) string {
	if n.graph == nil {
		return ""
	}
	v, _ := n.statement().Attr(name)
	return cleanText(usertext.ShortenBytes(v.Text(), 300))
}

func (n *node) parameterLabel(name string) string {
	if n.attribute(fed("isSecret")) == "true" {
		return name + " (secret)"
	}
	var values []string
	for _, a := range n.statement().Attrs {
		if a.Name == voprov("value") && len(values) < 5 {
			values = append(values, cleanText(usertext.ShortenBytes(a.Value.Text(), 100)))
		}
	}
	if values == nil {
		return name
	}
	return name + " = " + strings.Join(values, ", ")
}

// className returns the last type of a node in the known vocabularies, or its kind in PROV.
func (d *diagram) className(n *node) string {
	class := n.kind.String()
	if n.graph == nil {
		return class
	}
	for _, a := range n.statement().Attrs {
		q, ok := a.Value.QName()
		if a.Name != nameType || !ok {
			continue
		}
		if q.Prefix == "voprov" && d.model == ModelIVOA || q.Prefix == "fed" || q.Prefix == "prov" {
			class = q.Local
		} else {
			class = q.String()
		}
	}
	return class
}

// sizeText returns the size of a file for people, such as "1.2 MB".
func (n *node) sizeText() string {
	size, err := strconv.ParseInt(n.attribute(fed("bytes")), 10, 64)
	if err != nil || size < 0 {
		return ""
	}
	return config.Size(size).Decimal()
}

func shortHash(hash, otherwise string) string {
	if hash == "" {
		return otherwise
	}
	return usertext.ShortenBytes(hash, 12)
}

func prefixed(prefix, s string) string {
	if s == "" {
		return ""
	}
	return prefix + s
}

// joinNonEmpty joins the texts that are not empty.
func joinNonEmpty(sep string, parts ...string) string {
	var some []string
	for _, p := range parts {
		if p != "" {
			some = append(some, p)
		}
	}
	return strings.Join(some, sep)
}

const (
	maxTooltipAttributes = 20  // attributes
	maxTooltipValue      = 200 // bytes of the value of an attribute
	maxTooltipLines      = 20  // members of a group, or relations of an edge
)

// tooltip returns the text that appears when the mouse is over a node.
func (d *diagram) tooltip(n *node) string {
	name, what := d.labels(n)
	lines := []string{joinNonEmpty(", ", append([]string{name, what}, n.problems...)...)}
	if n.group != nil {
		for i, m := range n.members() {
			if i == maxTooltipLines {
				lines = append(lines, "and "+strconv.Itoa(len(n.members())-i)+" more")
				break
			}
			name, _ := d.labels(m)
			lines = append(lines, name+" ("+ids.WithoutOwners(m.id.String())+")")
		}
		return strings.Join(lines, "\n")
	}
	lines = append(lines, ids.WithoutOwners(n.id.String()))
	return strings.Join(append(lines, n.attributeLines(maxTooltipAttributes, maxTooltipValue)...), "\n")
}

// attributeLines returns times and other attributes, one on each line. maxValue is in bytes.
func (n *node) attributeLines(maxLines, maxValue int) []string {
	if n.graph == nil {
		return nil
	}
	st := n.statement()
	lines := st.Summary()
	for i, line := range lines {
		if i == maxTooltipLines {
			return append(lines[:i], "and "+strconv.Itoa(len(lines)-i)+" more")
		}
		lines[i] = cleanText(usertext.ShortenBytes(line, maxTooltipValue))
	}
	if lines != nil {
		return lines
	}
	add := func(name, value string) {
		lines = append(lines, name+" = "+cleanText(usertext.ShortenBytes(ids.WithoutOwners(value), maxValue)))
	}
	for _, t := range []struct {
		name string
		prov.Value
	}{{"startTime", prov.DateTime(st.Time)}, {"endTime", prov.DateTime(st.End)}} {
		if !strings.HasPrefix(t.Text(), "0001-01-01T00:00:00Z") {
			add(t.name, t.Text())
		}
	}
	for i, a := range st.Attrs {
		if len(lines) >= maxLines {
			return append(lines, "and "+strconv.Itoa(len(st.Attrs)-i)+" more")
		}
		add(a.Name.String(), a.Value.Text())
	}
	return lines
}
