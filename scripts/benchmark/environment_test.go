package main

import (
	"os"
	"strings"
	"testing"
)

func TestPeersGetAnOrdinaryEnvironment(t *testing.T) {
	for _, variable := range os.Environ() { // so that the end of the test restores it
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	inherited := map[string]bool{
		"PYTHONDONTWRITEBYTECODE": false, "PYTHONPATH": false, "UV_NO_CACHE": false, "GOGC": false,
		"HOME": true, "https_proxy": true, "SSL_CERT_FILE": true,
	}
	for name := range inherited {
		t.Setenv(name, "1")
	}

	if err := useOrdinaryEnvironment(); err != nil {
		t.Fatal(err)
	}
	out, err := commandOutput(t.Context(), "", nil, "env")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range inherited {
		if got := strings.Contains("\n"+out, "\n"+name+"=1\n"); got != want {
			t.Errorf("a started program inherits %s: got %v, want %v", name, got, want)
		}
	}
}
