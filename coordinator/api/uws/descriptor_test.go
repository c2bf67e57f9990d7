package uws_test

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/schemas"
	"consort/shared/testenv"
)

func TestDescriptor(t *testing.T) {
	w := coordtest.NewWorld(t, coordtest.WithCutout)
	var documents [][]byte
	for path, want := range map[string][]string{
		"cutout": {
			`value="` + w.URL + `/codes/cutout"`, `value="text/html"`, `ref="obs_publisher_did"`, `ID="obs_publisher_did"`,
			`<MIN value="0.1"/>`, `(default: 1.5)`, `arraysize="2" unit="deg" xtype="point" value=""`,
		},
		"cutout@1?NOTES=link&radius=s_fov&centre=pos": {`/codes/cutout@1"`, `ref="link"`, `ref="s_fov"`, `ref="pos"`},
		"trial": {`ref="access_url"`},
		"wide":  {`name="p999"`},
	} {
		a := w.Want(http.StatusOK, w.Get("/descriptor/"+path))
		w.WantWords(a.Text(), want...)
		if strings.Contains(a.Text(), "password") || strings.Contains(a.Text(), `"mask"`) {
			t.Errorf("%s offers a secret or an upload: %s", path, a.Text())
		}
		documents = append(documents, a.Body)
	}

	for query, words := range map[string]string{
		"nope=a": "no input or parameter", "password=a": "no input or parameter", "mask=a": "no input or parameter",
		"image=1+2": "not the ID", "image=": "not the ID", "image=a&IMAGE=b": "more than once",
		"image=consort-cutout": "another ID",
	} {
		w.WantWords(w.Want(http.StatusBadRequest, w.Get("/descriptor/cutout?"+query)).Text(), words)
	}
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, "/descriptor/nope"))
	if testenv.SlowTier() {
		schemas.Validate(t, schemas.VOTable, documents...)
	}
}
