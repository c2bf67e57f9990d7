package jsonapi_test

import (
	"archive/tar"
	"bytes"
	"io"
	"net/http"
	"slices"
	"testing"

	"consort/coordinator/coordtest"
)

func TestMembersTar(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	outputs := []coordtest.Output{coordtest.MainOutput("x")}
	for _, name := range []string{".a", "b", "é"} {
		outputs = append(outputs, coordtest.Output{Output: "files", Path: "out/" + name, Data: []byte(name)})
	}
	w.Site.Complete(job, outputs...)

	path := "/api/v1/jobs/" + coordtest.JobID(job) + "/results/files/tar"
	for query, want := range map[string][]string{
		"":                  {"out/.a=.a", "out/b=b", "out/é=é"},
		"?offset=1&limit=1": {"out/b=b"},
		"?offset=2":         {"out/é=é"},
		"?offset=9&limit=9": nil,
	} {
		archive := tar.NewReader(bytes.NewReader(w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path+query)).Body))
		var got []string
		header, err := archive.Next()
		for ; err == nil; header, err = archive.Next() {
			data, _ := io.ReadAll(archive) // Next repeats an error
			got = append(got, header.Name+"="+string(data))
		}
		if err != io.EOF || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v; want %q", query, got, err, want)
		}
	}
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, path))
	w.Want(http.StatusBadRequest, w.GetAs(coordtest.Alice, path+"?offset=-1"))
}
