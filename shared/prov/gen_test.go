package prov

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const testAuthority = "https://f.example"

// hardTexts are texts that have broken writers of documents.
var hardTexts = []string{
	"", " ", `"`, `""`, `"""`, `\`, `\"`, `a\`, "a\nb", "a\r\nb", "\t\b\f", "\x00\x01\x1b[31m\x7f", "]]>",
	"<a>&amp;</a>", "'",
	"%% xsd:int", "@en", "\u2028\u2029", "\u0085", "𝔘𝔫𝔦", "é\u0301", "\ufeff", "\u202ertl", "//x", "/*", "endDocument",
	"_:n1", "a=b,c;[d](e)",
	"\uFFFE\uFFFF\uFFFD", "_x001B_", "_x005F_x0001_", "_x0001\x02", "x_x005E_", "1_x005E_xsd:int", "_x0041_", "__x0000__",
	"_x0000", "<![CDATA[x]]>", "&#0;",
}

func newTestGraph(t testing.TB) *Graph {
	t.Helper()
	ns, err := Namespaces(testAuthority)
	if err != nil {
		t.Fatal(err)
	}
	g, err := New(ns...)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func genText() *rapid.Generator[string] {
	return rapid.OneOf(rapid.SampledFrom(hardTexts), rapid.String(),
		rapid.Map(rapid.SliceOf(rapid.Byte()), func(b []byte) string { return string(b) }))
}

func genName() *rapid.Generator[QName] {
	return rapid.Custom(func(t *rapid.T) QName {
		return QName{rapid.SampledFrom([]string{"job", "ent", "agt", "data"}).Draw(t, "prefix"),
			rapid.SampledFrom([]string{"a", "b1", "_c", "d.e-f", "g_x2F_h"}).Draw(t, "local")}
	})
}

func genTime() *rapid.Generator[time.Time] {
	return rapid.Map(rapid.Int64Range(-50_000_000_000_000_000, 200_000_000_000_000_000),
		func(us int64) time.Time { return time.UnixMicro(us) })
}

// genValue makes values. Only odd ones include what python-prov cannot compare or read: NaN, datatypes of our own,
// and texts that are not of their datatype.
func genValue(odd bool) *rapid.Generator[Value] {
	return rapid.Custom(func(t *rapid.T) Value {
		if odd && rapid.IntRange(0, 4).Draw(t, "odd") == 0 {
			datatype := rapid.SampledFrom([]QName{xsdTerm("int"), xsdTerm("double"), xsdTerm("QName"), xsdTerm("anyURI"),
				{"ex", "d_x005E_t"}, {"ex", "dt"}})
			return Typed(genText().Draw(t, "text"), datatype.Draw(t, "datatype"))
		}
		switch rapid.IntRange(0, 9).Draw(t, "type") {
		case 0:
			return LangString(genText().Draw(t, "text"), rapid.SampledFrom([]string{"en", "pt-BR"}).Draw(t, "lang"))
		case 1:
			return Int(rapid.Int32().Draw(t, "int"))
		case 2:
			return Long(rapid.Int64().Draw(t, "long"))
		case 3:
			f := rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{0, math.Inf(1), math.Inf(-1), math.NaN(),
				1e300})).Draw(t, "double")
			if !odd && f != f {
				f = 1
			}
			return Double(f)
		case 4:
			return Boolean(rapid.Bool().Draw(t, "boolean"))
		case 5:
			return DateTime(genTime().Draw(t, "time"))
		case 6:
			return AnyURI("https://x.example/" + genText().Draw(t, "uri"))
		case 7:
			return Name(genName().Draw(t, "name"))
		case 8:
			return Typed(genText().Draw(t, "text"), xsdTerm("token"))
		}
		return String(genText().Draw(t, "text"))
	})
}

// genGraph makes graphs. With forSchema they contain only what the schema of PROV-JSON accepts, which misspells
// wasEndedBy and requires an entity in every usage, and what python-prov can compare.
func genGraph(forSchema bool) *rapid.Generator[*Graph] {
	return rapid.Custom(func(t *rapid.T) *Graph {
		ns, _ := Namespaces(testAuthority)
		g, err := New(append(ns, Namespace{"ex", "http://ex.example/a#"})...)
		if err != nil {
			t.Fatal(err)
		}
		addRandomStatements(t, g, forSchema)
		for i := range rapid.IntRange(0, 2).Draw(t, "bundles") {
			b, err := g.Bundle(QName{"ex", "bundle" + string(rune('a'+i))})
			if err != nil {
				t.Fatal(err)
			}
			addRandomStatements(t, b, forSchema)
		}
		return g
	})
}

func addRandomStatements(t *rapid.T, g *Graph, forSchema bool) {
	for range rapid.IntRange(0, 12).Draw(t, "statements") {
		st := genStatement(forSchema).Draw(t, "statement")
		if err := g.Add(st); err != nil && !errors.Is(err, ErrConflict) {
			t.Fatalf("adding %+v: %v", st, err)
		}
	}
}

func genStatement(forSchema bool) *rapid.Generator[Statement] {
	return rapid.Custom(func(t *rapid.T) Statement {
		k := Kind(rapid.IntRange(int(Entity), int(lastKind)).Draw(t, "kind"))
		if forSchema && k == End {
			k = Start
		}
		s := &signatures[k]
		st := Statement{Kind: k}
		if k.IsElement() || !s.isBare && rapid.Bool().Draw(t, "named") {
			st.ID = genName().Draw(t, "id")
		}
		for i := range s.references {
			var q QName
			if i < s.required || forSchema && k == Usage || rapid.Bool().Draw(t, "given") {
				q = genName().Draw(t, "ref")
			}
			st.Refs = append(st.Refs, q)
		}
		if len(s.times) > 0 && rapid.Bool().Draw(t, "timed") {
			st.Time = genTime().Draw(t, "time")
		}
		if len(s.times) > 1 && rapid.Bool().Draw(t, "ended") {
			st.End = genTime().Draw(t, "end")
		}
		if s.isBare {
			return st
		}
		names := []QName{nameType, nameLabel, nameSHA256, nameName, {"ex", "a.b"}, {"xsd", "z"}}
		for range rapid.IntRange(0, 6).Draw(t, "attributes") {
			a := Attr{rapid.SampledFrom(names).Draw(t, "attribute"), genValue(!forSchema).Draw(t, "value")}
			if a.Name == nameLabel && a.Value.Type() != typeLangString { // a label is a string, see placedName
				a.Value = String(a.Value.text)
			}
			st.Attrs = append(st.Attrs, a)
		}
		return st
	})
}

func jsonOf(t testing.TB, g *Graph) string {
	t.Helper()
	var b strings.Builder
	if err := WriteJSON(&b, g); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func provnOf(t testing.TB, g *Graph) string {
	t.Helper()
	var b strings.Builder
	if err := WriteN(&b, g); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
