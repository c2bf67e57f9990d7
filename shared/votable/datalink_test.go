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
		"among others":     {linkTable(preview, this, preview), file, ""},
		"with a mark":      {"\ufeff" + linkTable(this), file, ""},
		"twice":            {linkTable(this, this), file, ""},
		"after a service":  {linkTable([3]string{"", "", "#this"}, this), file, ""},
		"full term":        {linkTable([3]string{"x", "", "http://www.ivoa.net/rdf/datalink/core#this"}), "x", ""},
		"two files":        {linkTable(this, [3]string{"https://a/g", "", "#this"}), "", "several files"},
		"no file":          {linkTable(preview), "", "no row with the semantics #this"},
		"fault":            {linkTable([3]string{"", "NotFoundFault: no such id", "#this"}), "", "NotFoundFault: no such id"},
		"cut":              {whole[:strings.Index(whole, "#preview")], "", "cannot be read"},
		"ObsCore table":    {strings.Replace(whole, "semantics", "obs_id", 1), "", votable.ErrNoDataLink.Error()},
		"FITS with a word": {"SIMPLE  = T / no VOTABLE", "", votable.ErrNoDataLink.Error()},
		"empty":            {"", "", votable.ErrNoDataLink.Error()},
	} {
		got, err := votable.DataLinkFile(strings.NewReader(c.document))
		if got != c.want || (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s: got %q and %v, want %q and %q", name, got, err, c.want, c.problem)
		}
	}
}

func FuzzDataLinkFile(f *testing.F) {
	f.Add(linkTable([3]string{"https://a/p", "", "#preview"}, [3]string{"https://a/f", "", "#this"}))
	f.Add(linkTable([3]string{"", "NotFoundFault", "#this"}))
	f.Fuzz(func(t *testing.T, document string) {
		testenv.CheckAllocations(t, 8<<20+1000*len(document), func() { // a binary cell can claim 4 MiB
			if link, err := votable.DataLinkFile(strings.NewReader(document)); (link == "") == (err == nil) {
				t.Errorf("got %q and %v, want a link or an error", link, err)
			}
		})
	})
}
