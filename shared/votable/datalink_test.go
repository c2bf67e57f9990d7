package votable_test

import (
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/votable"
)

// linkTable returns an invented DataLink answer. A row has access_url, error_message and semantics.
func linkTable(rows ...[3]string) string {
	var fields, data strings.Builder
	for name := range strings.FieldsSeq("ID access_url service_def error_message semantics") {
		fields.WriteString(`<FIELD name="` + name + `" datatype="char" arraysize="*"/>`)
	}
	for _, r := range rows {
		data.WriteString("<TR><TD>id</TD><TD>" + r[0] + "</TD><TD/><TD>" + r[1] + "</TD><TD>" + r[2] + "</TD></TR>")
	}
	return tableOf(fields.String(), "<TABLEDATA>"+data.String()+"</TABLEDATA>")
}

func TestDataLinkFile(t *testing.T) {
	preview, this := [3]string{"https://a/p.png", "", "#preview"}, [3]string{" https://a/f?a=1&amp;b=2\n", "", "#this"}
	const file = "https://a/f?a=1&b=2"
	whole := linkTable(this, preview)
	for name, c := range map[string]struct{ document, want, problem string }{
		"among others":    {linkTable(preview, this, preview), file, ""},
		"with a mark":     {"\ufeff" + linkTable(this), file, ""},
		"twice":           {linkTable(this, this), file, ""},
		"after a service": {linkTable([3]string{"", "", "#this"}, this), file, ""},
		"full term":       {linkTable([3]string{"x", "", "http://www.ivoa.net/rdf/datalink/core#this"}), "x", ""},
		"two files":       {linkTable(this, [3]string{"https://a/g", "", "#this"}), file + " https://a/g", ""},
		"two parts":       {linkTable([3]string{"x#1", "", "#this"}, [3]string{"x#2", "", "#this"}), "x", ""},
		"one of two":      {linkTable(this, [3]string{"", "FatalFault: lost", "#this"}), file, "lost"},
		"busy":            {linkTable([3]string{"", "TransientFault: tape", "#this"}), "", "TransientFault"},
		"fault of the id": {linkTable([3]string{"", "UsageFault: bad id", ""}), "", "bad id"},
		"overflow": {
			strings.Replace(whole, "</TABLE>", `</TABLE><INFO name="QUERY_STATUS" value="OVERFLOW"/>`, 1), file, "incomplete",
		},
		"no file":          {linkTable(preview), "", "no row with the semantics #this"},
		"fault":            {linkTable([3]string{"", "NotFoundFault: no such id", "#this"}), "", "NotFoundFault: no such id"},
		"cut":              {whole[:strings.Index(whole, "#preview")], "", "cannot be read"},
		"ObsCore table":    {strings.Replace(whole, "semantics", "obs_id", 1), "", votable.ErrNoDataLink.Error()},
		"FITS with a word": {"SIMPLE  = T / no VOTABLE", "", votable.ErrNoDataLink.Error()},
		"empty":            {"", "", votable.ErrNoDataLink.Error()},
	} {
		got, err := votable.ReadLinks(strings.NewReader(c.document))
		if err != nil {
			got = &votable.Links{Gap: err.Error()}
		}
		if strings.Join(got.Files, " ") != c.want || (got.Gap == "") != (c.problem == "") ||
			!strings.Contains(got.Gap, c.problem) || got.IsTransient != (name == "busy") {
			t.Errorf("%s: got %+v, want %q and %q", name, got, c.want, c.problem)
		}
	}
}

func FuzzDataLinkFile(f *testing.F) {
	f.Add(linkTable([3]string{"https://a/p", "", "#preview"}, [3]string{"https://a/f", "", "#this"}))
	f.Add(linkTable([3]string{"", "NotFoundFault", "#this"}))
	f.Fuzz(func(t *testing.T, document string) {
		testenv.CheckAllocations(t, 8<<20+1000*len(document), func() { // a binary cell can claim 4 MiB
			if got, err := votable.ReadLinks(strings.NewReader(document)); err == nil && got.Files == nil && got.Gap == "" {
				t.Error("got nothing, want a link or a reason")
			}
		})
	})
}
