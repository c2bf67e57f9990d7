package prov

import (
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"

	"consort/shared/votable"
)

// TableInfo describes one table of provenance.
type TableInfo struct {
	Name        string // e.g. "wasGeneratedBy"
	Description string
	Utype       string // the class that the rows are of
	Columns     []votable.Field
}

// The two tables that are not sections of the model.
const (
	attributeTable = "attribute"
	bundleTable    = "bundle"
)

// Tables lists the tables of a model: one for each class, one of bundles, and one of the attributes that have no
// column elsewhere. Columns that end in _id refer to rows of other tables.
func Tables(m Model) []TableInfo {
	var tables []TableInfo
	for _, s := range sections(m) {
		tables = append(tables, s.table())
	}
	return append(tables,
		TableInfo{Name: bundleTable, Description: "Bundles: named sets of statements", Utype: "prov:Bundle",
			Columns: []votable.Field{textColumn("id", "meta.id;meta.main", "prov:Bundle.id", "")}},
		TableInfo{Name: attributeTable, Description: "Attributes without a column in the other tables",
			Columns: []votable.Field{
				textColumn("owner", "meta.id.parent", "", "The id of the row that has the attribute"),
				textColumn("owner_table", "meta.id;meta.table", "", "The table of that row"),
				textColumn("name", "meta.id", "", ""), textColumn("value", "", "", ""),
				textColumn("datatype", "meta.code.class", "", ""),
				textColumn("language", "meta.code", "", "The language of the value, if it has one"),
				bundleColumn,
			}})
}

var bundleColumn = textColumn("bundle_id", "meta.id.parent", "",
	"The bundle that contains the row; empty for rows of the document itself")

// textColumn makes a column of texts. It can contain any text, see xml_escape.go.
func textColumn(name, ucd, utype, about string) votable.Field {
	return votable.Field{Name: name, Datatype: votable.UnicodeChar, Arraysize: "*", UCD: ucd, Utype: utype,
		Description: about}
}

func timeColumn(name, utype string) votable.Field {
	return votable.Field{Name: name, Datatype: votable.Char, Arraysize: "*", XType: "timestamp", UCD: timeUCDs[name],
		Utype: utype}
}

var timeUCDs = map[string]string{"startTime": "time.start", "endTime": "time.end", "time": "time",
	"generatedAtTime": "time.creation", "invalidatedAtTime": "time.end"}

// table describes the table of a section.
func (s *section) table() TableInfo {
	t := TableInfo{Name: s.name, Description: s.description, Utype: "prov:" + provO[s.kind].class}
	if s.class != "" {
		t.Utype = "voprov:" + s.class
	}
	kind := &signatures[s.kind]
	if !kind.isBare {
		t.Columns = append(t.Columns, textColumn("id", "meta.id;meta.main", s.utype("id"), ""))
	}
	for i, r := range kind.references {
		t.Columns = append(t.Columns, textColumn(s.formalKey(i).Local+"_id", "meta.id", s.utype(r.name), ""))
	}
	for _, name := range kind.times {
		t.Columns = append(t.Columns, timeColumn(name, s.utype(name)))
	}
	for _, f := range s.fields {
		switch {
		case f.occurs == timestamp:
			t.Columns = append(t.Columns, timeColumn(f.name, s.utype(f.name)))
		case f.name == "usageDescription", f.name == "generationDescription":
			t.Columns = append(t.Columns, textColumn(f.name+"_id", "meta.id", s.utype(f.name), ""))
		default:
			t.Columns = append(t.Columns, textColumn(f.name, f.ucd, s.utype(f.name), ""))
		}
	}
	for _, l := range s.links {
		utype := ""
		if voFormal[s.class+"."+l.name] {
			utype = s.utype(l.name)
		}
		t.Columns = append(t.Columns, textColumn(l.name+"_id", "meta.id", utype, ""))
	}
	t.Columns = append(t.Columns, bundleColumn)
	return t
}

// voFormal lists the ids, times and references of the IVOA model that are not fields of a section.
var voFormal = func() map[string]bool {
	names := map[string]bool{}
	for _, name := range strings.Fields(`
		Entity.id Entity.entityDescription
		DatasetEntity.id DatasetEntity.entityDescription
		ValueEntity.id ValueEntity.entityDescription
		Activity.id Activity.startTime Activity.endTime Activity.activityDescription
		Agent.id
		Used.time Used.entity
		WasGeneratedBy.activity
		WasAssociatedWith.agent
		WasAttributedTo.agent
		Parameter.parameterDescription Parameter.valueEntity
		ConfigFile.configFileDescription
		WasConfiguredBy.parameter WasConfiguredBy.configFile
	`) {
		names[name] = true
	}
	return names
}()

// utype returns the utype of a column: that of the IVOA model (VO-DML) if it has one, or else one that is made of the
// classes of PROV in the same way.
func (s *section) utype(name string) string {
	if s.class != "" && (voFormal[s.class+"."+name] ||
		slices.ContainsFunc(s.fields, func(f modelField) bool { return f.name == name })) {
		return "voprov:" + s.class + "." + name
	}
	return "prov:" + provO[s.kind].class + "." + name
}

// bundleView is the view of the document, or of one bundle.
type bundleView struct {
	*modelView
	bundle any // the cell of the column bundle_id: a string, or nil for the document
	// unnamedBefore counts, for each kind, the statements without id that come before it in the whole document. Such
	// statements get the ids _:n1, _:n2, … as in PROV-JSON.
	unnamedBefore [lastKind + 1]int
}

func modelViews(g *Graph, m Model) []bundleView {
	all := []bundleView{{modelView: newModelView(g, m)}}
	for _, b := range g.bundles {
		all = append(all, bundleView{modelView: newModelView(b.graph, m), bundle: b.id.String()})
	}

	unnamed := 0
	for i := range all {
		for k := Entity; k <= lastKind; k++ {
			all[i].unnamedBefore[k] = unnamed
			for st := range all[i].statements(k) {
				if st.ID.IsZero() {
					unnamed++
				}
			}
		}
	}
	return all
}

// tableRowsOf iterates over the rows of a table. A row has a cell for each column: nil, a string or a time.Time.
func tableRowsOf(views []bundleView, table string) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		for i := range views {
			if !views[i].yieldTable(table, yield) {
				return
			}
		}
	}
}

// yieldTable yields the rows of a table, and returns false to stop.
func (v *bundleView) yieldTable(name string, yield func([]any) bool) bool {
	switch name {
	case bundleTable:
		return v.bundle == nil || yield([]any{v.bundle})
	case attributeTable:
		for k := Entity; k <= lastKind; k++ {
			if !v.yieldAttributes(k, yield) {
				return false
			}
		}
		return true
	}
	i := slices.IndexFunc(v.sections, func(s section) bool { return s.name == name })
	if i < 0 {
		return false
	}
	s := &v.sections[i]
	return v.forEachStatement(s.kind, func(st *Statement, of *section, blank int) bool {
		return of != s || yield(v.rowCells(s, st, blank))
	})
}

// forEachStatement iterates over the statements of a kind. It passes the number in the blank id to those without an id.
func (v *bundleView) forEachStatement(k Kind, each func(st *Statement, s *section, blank int) bool) bool {
	blank := v.unnamedBefore[k]
	for st, s := range v.statements(k) {
		if st.ID.IsZero() {
			blank++
		}
		if !each(st, s, blank) {
			return false
		}
	}
	return true
}

func idText(st *Statement, blank int) string {
	if st.ID.IsZero() {
		return "_:n" + strconv.Itoa(blank)
	}
	return st.ID.String()
}

func (v *bundleView) rowCells(s *section, st *Statement, blank int) []any {
	var cells []any
	kind := &signatures[s.kind]
	if !kind.isBare {
		cells = append(cells, idText(st, blank))
	}
	for i := range kind.references {
		cells = append(cells, nameCell(st.Ref(i)))
	}
	for i := range kind.times {
		cells = append(cells, st.times()[i])
	}
	fields, _ := v.fieldsOf(s, st)
	for i, values := range fields {
		cells = append(cells, fieldCell(&s.fields[i], values))
	}
	for _, l := range s.links {
		cells = append(cells, nameCell(v.linkTarget(l.kind, s, st)))
	}
	return append(cells, v.bundle)
}

func nameCell(q QName) any {
	if q.IsZero() {
		return nil
	}
	return q.String()
}

func fieldCell(f *modelField, values []Value) any {
	if len(values) == 0 {
		return nil
	}
	text := singleValue(values).text
	if f.occurs == timestamp {
		t, _ := parseTime(text) // accepts has checked it
		return t
	}
	return text
}

// yieldAttributes yields the rows of the table of attributes for the statements of a kind.
func (v *bundleView) yieldAttributes(k Kind, yield func([]any) bool) bool {
	return v.forEachStatement(k, func(st *Statement, s *section, blank int) bool {
		_, rest := v.fieldsOf(s, st)
		for _, a := range rest {
			var lang any
			if a.Value.Lang() != "" {
				lang = a.Value.Lang()
			}
			if !yield([]any{idText(st, blank), s.name, a.Name.String(), a.Value.text, a.Value.Type().String(), lang, v.bundle}) {
				return false
			}
		}
		return true
	})
}

// WriteVOTable writes the graph as one VOTable document with the tables of a model, row by row. There is no official
// layout. Ours has a table for every class, and a column for every attribute of the model. The status is OVERFLOW if
// an element has fed:truncated, as it has in a part of a larger graph.
func WriteVOTable(w io.Writer, g *Graph, m Model) error {
	return writeTables(w, g, m, Tables(m), truncated(g))
}

// truncated reports whether an element has fed:truncated.
func truncated(g *Graph) bool {
	for st := range g.stream(Entity, lastKind) {
		if !st.Kind.IsElement() {
			continue
		}
		if v, ok := st.Attr(nameTruncated); ok && v == Boolean(true) {
			return true
		}
	}
	return false
}

var nameTruncated = fedTerm("truncated")

// WriteTable writes one of the tables of WriteVOTable alone. With isPart its status is OVERFLOW. It returns
// ErrNotFound if there is no such table.
func WriteTable(w io.Writer, g *Graph, m Model, table string, isPart bool) error {
	tables := Tables(m)
	i := slices.IndexFunc(tables, func(t TableInfo) bool { return t.Name == table })
	if i < 0 {
		return fmt.Errorf("%w: table %.80q", ErrNotFound, table)
	}
	return writeTables(w, g, m, tables[i:i+1], isPart)
}

func writeTables(w io.Writer, g *Graph, m Model, tables []TableInfo, isPart bool) error {
	var out *votable.Writer
	all := modelViews(g, m)
	for i := range tables {
		t := &tables[i]
		meta := votable.Meta{Name: t.Name, Description: t.Description, TableUtype: t.Utype, Utype: "voprov:Provenance",
			Fields: t.Columns}
		var err error
		if i == 0 {
			meta.Infos = namespaceInfos(g)
			out, err = votable.NewWriter(w, meta)
		} else {
			err = out.NextTable(meta)
		}
		if err == nil {
			err = writeRows(out, tableRowsOf(all, t.Name))
		}
		if err != nil {
			return fmt.Errorf("writing PROV-VOTABLE: table %s: %w", t.Name, err)
		}
	}
	end := out.Close
	if isPart {
		end = out.CloseOverflow
	}
	if err := end(); err != nil {
		return fmt.Errorf("writing PROV-VOTABLE: %w", err)
	}
	return nil
}

// namespaceInfos declare the prefixes of the names in the tables.
func namespaceInfos(g *Graph) []votable.Info {
	var infos []votable.Info
	for _, ns := range g.Namespaces() {
		infos = append(infos, votable.Info{Name: "prefix", Value: ns.Prefix, Text: ns.IRI})
	}
	if fed := fedPrefix(g); g.iri(fed) == "" {
		infos = append(infos, votable.Info{Name: "prefix", Value: fed, Text: IRIFed})
	}
	return infos
}

func writeRows(out *votable.Writer, rows iter.Seq[[]any]) error {
	for row := range rows {
		for i, cell := range row {
			if text, ok := cell.(string); ok {
				row[i] = xmlSafe(text)
			}
		}
		if err := out.Row(row...); err != nil {
			return err
		}
	}
	return nil
}
