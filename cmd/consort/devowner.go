//go:build linux

package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"consort/cmd/consort/cli"
	"consort/cmd/consort/loopback"
	"consort/coordinator"
	"consort/coordinator/api"
	"consort/shared/atomicfile"
)

// readAccessFlags checks the flags that decide who may use the server, and reads the file of --token-file.
func (f *serverFlags) readAccessFlags() (err error) {
	needsToken := f.token != "" || f.tokenFile != "" || f.place.Batch != ""
	switch {
	case f.open && needsToken:
		return errors.New("--open cannot be used with --token, --token-file or --batch")
	case f.token != "" && f.tokenFile != "":
		return errors.New("--token and --token-file cannot be used together")
	case f.tokenFile == "":
		return nil
	}

	f.token, err = cli.New("").ReadTokenFile(f.tokenFile)
	if err == nil && f.token == "" {
		return fmt.Errorf("--token-file %s: the file is empty", f.tokenFile)
	}
	return err
}

// reserveForOwner makes guests of all anonymous callers but the account that runs this process.
//
// Guests can run the built-in examples. Any other code could take a path or a program from its user, and even the
// sandbox lets jobs read the owner's files. So the owner must allow such a code with an access rule.
func reserveForOwner(cfg *coordinator.Config) (err error) {
	owner := new(loopback.Owner)
	if err := owner.MarkJobs(); err != nil {
		cfg.Logger.Warn("cannot mark the processes of jobs, so a job that clears its environment variables could "+
			"use this server with your rights; to prevent that, start the server with --token-file, which makes "+
			"every request need a token", "error", err)
	}

	cfg.Owner = &api.Owner{Made: owner.Made, Token: rand.Text()}
	cfg.Auth.GuestCodes, err = exampleFolder().DefinitionDirs()
	return err
}

// offerOwnerLogin stores the owner's token in the coordinator's folder, which the sandbox hides from jobs. It returns
// the text for messages that explains the login.
func offerOwnerLogin(cfg coordinator.Config, base string, messages io.Writer) (string, error) {
	file := filepath.Join(cfg.Dir, "owner-token")
	if err := atomicfile.Write(file, []byte(cfg.Owner.Token+"\n"), 0o600); err != nil {
		return "", err
	}

	link := cfg.Owner.Link(base)
	if isSharedFile(messages) {
		link = (&api.Owner{Token: "TOKEN"}).Link(base) + " (the token is left out, because others can read this log)"
	}
	return fmt.Sprintf(`
Other accounts of this machine are guests, and cannot see your jobs. Through ssh or a proxy, log in with this link:
%s
Keep the link to yourself. Its token is also in %s, for --token-file.
`, link, file), nil
}

// isSharedFile reports whether output goes to a file whose mode lets other accounts read it.
func isSharedFile(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}

	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o044 != 0
}
