package cli

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/original"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

func (a *App) keyCommand() *cobra.Command {
	return command("key", "Print the public key with which you sign scripts and codes",
		`Print your public key. A site runs your scripts only if its policy lists this key, so send it to the site's administrator.

The private key is created when it is first needed, in ~/.config/consort/keys, and never leaves this machine. Each machine
has its own key, unless you copy that directory. Anyone with your private key and your login can run programs at these sites.`,
		"  consort key", argumentCount(0, 0), func(*cobra.Command, []string) error {
			key, _, err := a.OpenKey()
			if err != nil {
				return err
			}
			return a.printJSONOrLine(map[string]string{"key": key.Public()}, key.Public())
		})
}

// OpenKey returns the user's key and its file. It makes both at their first use.
func (a *App) OpenKey() (key *userkey.Key, path string, err error) {
	if a.loginsFile() == "" {
		return nil, "", fmt.Errorf("cannot store your key: %s is not set", a.system.homeVariable())
	}
	path = filepath.Join(filepath.Dir(a.loginsFile()), "keys", "ed25519.pem")
	key, err = userkey.Open(path)
	return key, path, err
}

// Originals returns the notes that "consort run" leaves for the site of "consort dev".
func (a *App) Originals() original.Notes { return original.NotesIn(a.stateDir()) }

// signCode signs a definition for the sites that trust its author. Other sites need no signature.
func (a *App) signCode(ctx context.Context, c *userapi.Client, b *definition.Bundle, isDraft bool) error {
	key, _, err := a.OpenKey()
	if err != nil {
		a.notify("The code is not signed: %v.", err)
		return nil
	}
	server, err := c.Version(ctx)
	b.Definition.Key, b.Signature = key.Public(), key.Sign(userkey.OfCode(server.ClusterID, b.Digest, isDraft))
	return err
}
