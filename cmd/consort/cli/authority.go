package cli

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/shellword"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// This file handles the private certificate authority of a server. A login saves it, each client trusts it, and the
// commands that set up a site pass it on to the agent.

const (
	// noAuthority is the value of --ca that turns the saved authority off.
	noAuthority = "none"
	// siteCAFile is the authority's name in the directory of an agent.
	siteCAFile = "ca.pem"

	siteAuthorityUsage = "PEM `file` of the server's private certificate authority, or none (default: from your login)"
)

func (a *App) addAuthorityFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&a.caFile, "ca", "", usage)
}

// authorityFile returns the path of a saved authority. The Python package uses the same path.
func (a *App) authorityFile(server string) string { return a.serverFile("authorities", server, ".pem") }

// readCertificates returns the certificates of a PEM or DER file in PEM format, without any private key in the file.
func readCertificates(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the certificate authority: %w", err)
	}

	var der []byte
	separated := strings.ReplaceAll(usertext.Secret(data), "----------", "-----\n-----") // after "cat" of two files
	block, rest := pem.Decode([]byte(separated))
	for ; block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			der = append(der, block.Bytes...)
		}
	}
	if der == nil {
		der = data
	}

	certificates, err := x509.ParseCertificates(der)
	if err != nil || len(certificates) == 0 {
		return nil, fmt.Errorf("%s contains no certificate in PEM or DER format", path)
	}
	var text []byte
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text, nil
}

// savedAuthority returns the authority that the login remembers, or nil.
func (a *App) savedAuthority(server string) ([]byte, error) {
	path := a.authorityFile(server)
	if _, err := os.Stat(path); err != nil {
		return nil, nil
	}
	text, err := readCertificates(path)
	if err != nil {
		return nil, fmt.Errorf("%w; repeat consort login with --ca FILE", err)
	}
	return text, nil
}

// trustedAuthority returns the authority that this command trusts in addition to the system's authorities, or nil.
func (a *App) trustedAuthority(server string) ([]byte, error) {
	if a.caFile == "" || a.caFile == noAuthority {
		return a.savedAuthority(server)
	}
	return readCertificates(a.caFile)
}

// withSystemRoots returns the system's authorities together with some certificates. For none, it returns nil, which
// lets Go load the system's authorities only if it needs them.
func withSystemRoots(certificates []byte) *x509.CertPool {
	if len(certificates) == 0 {
		return nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(certificates)
	return roots
}

// updateAuthority applies the flag --ca of a login. Without that flag, an earlier authority stays.
func (a *App) updateAuthority(ctx context.Context, server string) error {
	switch a.caFile {
	case "":
		return nil
	case noAuthority:
		return a.forgetAuthority(server)
	}

	c, err := a.newClient(userapi.Config{Server: server, AcceptsOlderServer: true})
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Version(ctx)
	if failure, ok := errors.AsType[*userapi.Unreachable](err); ok && failure.IsUntrusted() {
		message := fmt.Sprintf("%v\nThe server's certificate is not valid according to the certificate authority "+
			"in the file %s. Check the server's name, and ask the operator for the right file.", err, a.caFile)
		return &statusError{status: exitUnreachable, message: message}
	}
	if err != nil {
		return err
	}
	return a.saveAuthority(server)
}

func (a *App) saveAuthority(server string) error {
	text, err := readCertificates(a.caFile)
	if err != nil {
		return err
	}
	path := a.authorityFile(server)
	if path == "" {
		return fmt.Errorf("cannot save the certificate authority: %s is not set", a.system.homeVariable())
	}
	if err := writePrivateFile(path, text); err != nil {
		return fmt.Errorf("save the certificate authority: %w", err)
	}
	a.notify("Saved the certificate authority for %s.", server)
	return nil
}

func (a *App) forgetAuthority(server string) error {
	err := os.Remove(a.authorityFile(server))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the saved certificate authority: %w", err)
	}
	a.notify("No certificate authority is saved for %s any more.", server)
	return nil
}

// siteAuthority returns the authority for the agent of a new site, or nil.
func (a *App) siteAuthority(server string) ([]byte, error) {
	if a.caFile == noAuthority {
		return nil, nil
	}
	authority, err := a.trustedAuthority(server)
	if authority != nil && a.caFile == "" {
		a.notify("The agent will trust only the certificate authority of your login (the one saved by consort " +
			"login --ca). To set up the agent without that authority, add --ca none.")
	}
	return authority, err
}

// linesWithAuthority adds an authority to the lines that set up a site. Their first line enters the agent's directory.
// A personal agent finds the file by its name.
func linesWithAuthority(lines string, authority []byte, isPersonal bool) string {
	if authority == nil {
		return lines
	}
	first, rest, _ := strings.Cut(lines, "\n")
	rest = strings.Replace(rest, "curl -fsS ", "curl -fsS --cacert "+siteCAFile+" ", 1)
	rest = strings.Replace(rest, " enroll ", " enroll --ca "+siteCAFile+" ", 1)

	// An agent that is already enrolled in this directory may be for another server, and depends on its own file. The
	// directory of a personal site is for one server, whose authority may have changed.
	content := shellword.Quote(strings.TrimSpace(string(authority)))
	write := fmt.Sprintf("{ [ -e agent.toml ] || echo %s >|%s; } &&", content, siteCAFile)
	if isPersonal {
		write = fmt.Sprintf("echo %s >|%s.new && command mv -f %[2]s.new %[2]s &&", content, siteCAFile)
	}
	return first + "\n" + write + "\n" + rest
}
