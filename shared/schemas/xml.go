package schemas

import (
	"bytes"
	"embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"consort/shared/testenv"
	"consort/shared/usertext"
)

// catalog replaces the schema of XLink, which the schema of UWS imports from the network, with our own stand-in.
//
//go:embed catalog.xml xlink-stub.xsd
var catalog embed.FS

// Validate checks documents against a schema with xmllint. The test fails if a document is not valid, and is skipped if
// xmllint is not installed. Without the schemas (see Dir), Validate only checks that the documents are well-formed.
func Validate(t testing.TB, schema string, documents ...[]byte) {
	t.Helper()
	xmllint := testenv.Need(t, "xmllint")[0]
	dir := t.TempDir()
	if err := os.CopyFS(dir, catalog); err != nil {
		t.Fatalf("unpack the catalog: %v", err)
	}

	args := []string{"--nonet", "--noout"}
	if schemas := Dir(t); schemas != "" {
		args = append(args, "--schema", filepath.Join(schemas, schema))
	}
	for i, doc := range documents {
		file := filepath.Join(dir, fmt.Sprintf("document-%03d.xml", i))
		if err := os.WriteFile(file, doc, 0o600); err != nil {
			t.Fatalf("write document: %v", err)
		}
		args = append(args, file)
	}

	cmd := exec.Command(xmllint, args...)
	cmd.Env = append(os.Environ(), "XML_CATALOG_FILES=file://"+filepath.Join(dir, "catalog.xml"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("xmllint against %s: %v\n%s", schema, err, usertext.Shorten(string(out), 4000)) // it quotes the document
	}
}

// strictRead is a Python program that reads the VOTable on its standard input.
const strictRead = `import io, sys
from astropy.io.votable import parse
parse(io.BytesIO(sys.stdin.buffer.read()), verify="exception")`

// LintVOTables checks documents, with their UCDs and units, by votlint of STILTS and by astropy's strict reader. The test
// fails for an error, and is skipped if these programs are not installed.
func LintVOTables(t testing.TB, documents ...[]byte) {
	t.Helper()
	stilts := testenv.Need(t, "stilts")[0]
	python := testenv.Python(t)
	for i, doc := range documents {
		astropy := exec.Command(python, "-c", strictRead)
		astropy.Stdin = bytes.NewReader(doc)
		if out, err := astropy.CombinedOutput(); err != nil {
			t.Errorf("astropy refuses document %d: %v\n%s", i, err, out[max(len(out)-1000, 0):])
		}

		// Java's second compiler would cost more than it saves in so short a run.
		cmd := exec.Command(stilts, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "votlint", "ucd=true", "unit=true", "votable=-")
		cmd.Stdin = bytes.NewReader(doc)
		// votlint exits with 0 even if it finds errors.
		if out, err := cmd.CombinedOutput(); err != nil || bytes.Contains(out, []byte("ERROR")) {
			t.Errorf("votlint of document %d: %v\n%.2000s", i, err, out)
		}
	}
}
