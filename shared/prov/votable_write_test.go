package prov

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"consort/shared/schemas"
)

var models = []Model{W3C, IVOA}

func votableOf(t rapid.TB, g *Graph, m Model) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := WriteVOTable(&b, g, m); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// votableDocuments returns the documents of jobs, random graphs and hard texts in both models.
func votableDocuments(t testing.TB) [][]byte {
	var documents [][]byte
	for _, m := range models {
		for _, c := range jobCases {
			documents = append(documents, votableOf(t, graphOf(t, c.job()), m))
		}
		for seed := range 20 {
			documents = append(documents, votableOf(t, genGraph(false).Example(seed), m))
		}
		documents = append(documents, votableOf(t, hardGraph(t), m))
	}
	return documents
}

func TestVOTableSchema(t *testing.T) {
	schemas.Validate(t, schemas.VOTable, votableDocuments(t)...)
}

func TestVOTableLint(t *testing.T) {
	// A job of each model, and odd texts: each run starts a virtual machine.
	schemas.LintVOTables(t, votableOf(t, graphOf(t, completed()), W3C), votableOf(t, graphOf(t, retried()), IVOA),
		votableOf(t, hardGraph(t), IVOA))
}

// TestVOTableUtypes checks that the columns of the IVOA model have exactly the utypes of its VO-DML.
func TestVOTableUtypes(t *testing.T) {
	schemas.Need(t)
	classes := modelClasses(t)
	seen := map[string]bool{}
	for _, table := range Tables(IVOA) {
		utypes := []string{table.Utype}
		for _, c := range table.Columns {
			utypes = append(utypes, c.Utype)
		}
		for _, utype := range utypes {
			name, vo := strings.CutPrefix(utype, "voprov:")
			if !vo {
				continue
			}
			seen[name] = true
			class, role, attribute := strings.Cut(name, ".")
			c, known := classes[class]
			if !known || attribute && !slices.ContainsFunc(slices.Concat(c.Attributes, c.References),
				func(r vodmlRole) bool { return r.Name == role }) {
				t.Errorf("table %s: the model has no %s", table.Name, utype)
			}
		}
	}
	for name, c := range classes {
		for _, a := range c.Attributes {
			if name != "Collection" && !seen[name+"."+a.Name] { // collections are in the table of entities
				t.Errorf("no column for %s.%s", name, a.Name)
			}
		}
	}
}

// TestVOTableProvUtypes checks that PROV-DM has the attributes that the other utypes name.
func TestVOTableProvUtypes(t *testing.T) {
	known := map[string]bool{"prov:Bundle.id": true}
	for k := Entity; k <= lastKind; k++ {
		names := append([]string{"id", "label", "location", "role", "type", "value"}, signatures[k].times...)
		for _, r := range signatures[k].references {
			names = append(names, r.name)
		}
		for _, name := range names {
			known["prov:"+provO[k].class+"."+name] = true
		}
	}
	for _, m := range models {
		for _, table := range Tables(m) {
			for _, c := range table.Columns {
				if strings.HasPrefix(c.Utype, "prov:") && !known[c.Utype] {
					t.Errorf("%s, table %s: PROV-DM has no %s", m, table.Name, c.Utype)
				}
			}
		}
	}
}

// TestVOTableRefersToRows checks that columns ending in _id refer to rows, in the documents of jobs.
func TestVOTableRefersToRows(t *testing.T) {
	for _, m := range models {
		for _, c := range jobCases {
			g := graphOf(t, c.job())
			ids, references := map[any]bool{}, map[any]string{}
			for _, table := range Tables(m) {
				for row := range tableRowsOf(modelViews(g, m), table.Name) {
					for i, column := range table.Columns {
						switch {
						case row[i] == nil:
						case column.Name == "id":
							ids[row[i]] = true
						case strings.HasSuffix(column.Name, "_id"), column.Name == "owner":
							references[row[i]] = table.Name + "." + column.Name
						}
					}
				}
			}
			for id, from := range references {
				if !ids[id] {
					t.Errorf("%v, %s: %s refers to %v, which no table has", m, c.name, from, id)
				}
			}
			if len(references) < 10 {
				t.Errorf("%v, %s: %d references", m, c.name, len(references))
			}
		}
	}
}

// TestVOTableContainsEverything checks that every statement has a row, and every attribute a cell.
func TestVOTableContainsEverything(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := genGraph(false).Draw(t, "graph")
		for _, m := range models {
			statements, made := 0, 0
			texts := map[string]bool{}
			for _, table := range Tables(m) {
				for row := range tableRowsOf(modelViews(g, m), table.Name) {
					if table.Name != attributeTable && table.Name != bundleTable {
						statements++
					}
					if len(row) != len(table.Columns) {
						t.Fatalf("table %s: %d cells for %d columns", table.Name, len(row), len(table.Columns))
					}
					for _, cell := range row {
						if text, ok := cell.(string); ok {
							texts[text] = true
						}
					}
				}
			}
			want := 0
			for _, v := range modelViews(g, m) {
				want += v.graph.Len()
				if m == IVOA {
					for k := Entity; k <= lastKind; k++ {
						made -= len(v.graph.statements[k])
						for range v.statements(k) {
							made++
						}
					}
				}
				for st := range v.graph.All() {
					for _, a := range st.Attrs {
						// Several names become one JSON array in the IVOA model.
						if !texts[a.Value.text] && (m == W3C || a.Name != nameName) {
							t.Fatalf("%v: no cell has %q of %v(%s)", m, a.Value.text, st.Kind, st.ID)
						}
					}
				}
			}
			if statements != want+made {
				t.Fatalf("%v: %d rows for %d statements", m, statements, want+made)
			}
		}
	})
}

// tableRows is a VOTable document of one table.
type tableRows struct {
	Rows []struct {
		Cells []string `xml:"TD"`
	} `xml:"RESOURCE>TABLE>DATA>TABLEDATA>TR"`
}

// TestWriteTable reads single tables back.
func TestWriteTable(t *testing.T) {
	g := graphOf(t, retried())
	for _, m := range models {
		for _, table := range Tables(m) {
			var b bytes.Buffer
			if err := WriteTable(&b, g, m, table.Name, false); err != nil {
				t.Fatal(err)
			}
			var got tableRows
			if err := xml.Unmarshal(b.Bytes(), &got); err != nil {
				t.Fatal(err)
			}
			want := slices.Collect(tableRowsOf(modelViews(g, m), table.Name))
			if len(got.Rows) != len(want) {
				t.Fatalf("%s: %d rows, want %d", table.Name, len(got.Rows), len(want))
			}
			for n, row := range want {
				for i, cell := range row {
					if text := got.Rows[n].Cells[i]; text != cellText(cell) {
						t.Errorf("%s.%s is %q, want %q", table.Name, table.Columns[i].Name, text, cellText(cell))
					}
				}
			}
		}
	}
	var part bytes.Buffer
	if err := WriteTable(&part, g, IVOA, "used", true); err != nil ||
		!strings.HasSuffix(part.String(), "<INFO name=\"QUERY_STATUS\" value=\"OVERFLOW\"></INFO>\n</RESOURCE></VOTABLE>\n") {
		t.Errorf("a part of a table, %v: %s", err, part.String())
	}
	for row := range tableRowsOf(modelViews(g, IVOA), "nothing") {
		t.Errorf("a row of no table: %v", row)
	}
	if err := WriteTable(io.Discard, g, IVOA, "nothing", false); !errors.Is(err, ErrNotFound) {
		t.Errorf("a table that is not: %v", err)
	}
	if err := WriteVOTable(failingWriter{}, g, W3C); !errors.Is(err, os.ErrClosed) {
		t.Errorf("writing to a closed file: %v", err)
	}
}

// cellText is a cell as the document shows it.
func cellText(cell any) string {
	switch cell := cell.(type) {
	case string:
		return xmlSafe(cell)
	case time.Time:
		if !cell.IsZero() {
			return cell.UTC().Format("2006-01-02T15:04:05.000000Z")
		}
	}
	return ""
}

func TestRows(t *testing.T) {
	g := graphOf(t, completed())
	for _, c := range []struct{ table, want string }{
		{"activityDescription", "[jdl:periodogram.v1.2.0 periodogram 1.2.0 <nil> https://doc.example/p Analysis <nil> <nil>]"},
		{"wasConfiguredBy", " job:j01ke5nzv0fghjkmnpqrstvwxy0 job:j01ke5nzv0fghjkmnpqrstvwxy0.p.min_period Parameter job:j01ke5nzv0fghjkmnpqrstvwxy0.p.min_period <nil> <nil>]"},
		{"used", "[job:j01ke5nzv0fghjkmnpqrstvwxy0.u.series job:j01ke5nzv0fghjkmnpqrstvwxy0 ent:up.01ke5nzuzz 2026-11-20 10:00:06.5 +0000 UTC series jdl:periodogram.v1.2.0.u.series <nil>]"},
		{attributeTable, "[data:sha256-fd61a03af4f77d870fc21e05e7e80678095c92d808cfb3b5c279ee04c74aca13 entity fed:bytes 1000 xsd:long <nil> <nil>]"},
	} {
		var got []string
		for row := range tableRowsOf(modelViews(g, IVOA), c.table) {
			got = append(got, fmt.Sprint(row))
		}
		if !slices.ContainsFunc(got, func(row string) bool { return strings.HasSuffix(row, c.want) }) {
			t.Errorf("%s has not %s but\n%s", c.table, c.want, strings.Join(got, "\n"))
		}
	}
}
