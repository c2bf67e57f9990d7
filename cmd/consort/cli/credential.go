package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"consort/shared/config"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/value"
)

func (a *App) credentialCommand() *cobra.Command {
	cmd := commandGroup("credential", "Store credentials for archives whose data are not public",
		`A credential lets sites download inputs for your jobs from an archive that needs a login. It is stored encrypted, and is
never shown again. Only the sites that you choose receive it, and only when one of your jobs has an input URL that begins
with one of its prefixes. The code does not receive it, but the administrators of these sites could read it.`,
		a.credentialListCommand(), a.credentialAddCommand(), a.credentialRenewCommand(), a.credentialSetCommand(),
		a.credentialRemoveCommand())
	cmd.Aliases = []string{"credentials"}
	completeArguments(cmd, cobra.NoFileCompletions)
	return cmd
}

func (a *App) credentialListCommand() *cobra.Command {
	return listCommand("List your credentials", `List your credentials, without their secrets.`,
		"  consort credential ls",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.Credentials(ctx)
			if err != nil {
				return err
			}
			heading := []string{"NAME", "KIND", "SITES", "STORED (UTC)", "EXPIRES (UTC)", "PREFIXES"}
			return printList(a, list.Credentials, heading, func(c userapi.Credential) []string {
				expires, prefixes := timeText(c.Expires), strings.Join(c.Prefixes, " ")
				if c.Expired {
					expires += " (expired)"
				}
				if c.Endpoint != "" {
					prefixes += " at " + c.Endpoint
				}
				if c.Header != "" {
					prefixes += " (" + c.Header + ")"
				} else if c.RequesterPays {
					prefixes += " (requester pays)"
				}
				return []string{c.Name, c.Kind, strings.Join(c.Sites, ","), timeText(c.Stored), expires, prefixes}
			})
		}))
}

func (a *App) credentialAddCommand() *cobra.Command {
	var (
		r      userapi.SaveCredential
		secret secretFlags
	)
	cmd := command("add NAME", "Store a credential",
		`Store a credential, or replace the one with this name. The command asks for the secret, or reads it from standard
input or --secret-file. The kinds, with their secrets:
  token     a token, sent as "Authorization: Bearer TOKEN" unless --header names something else
  cookie    NAME=VALUE, or several with semicolons between them
  password  the password of --user, for HTTP Basic
  s3        the secret key of the access key in --user, for inputs such as s3://BUCKET/KEY

A prefix covers its own path and everything below it. If several credentials cover an input, the longest prefix wins.
A job that needs a credential runs only at the sites named with --site. Their administrators could read it.`,
		`  consort credential add eso --prefix https://dataportal.eso.org/ --site meudon
  consort credential add obs --kind password --user ada --prefix https://archive.example.org/private/ --site meudon
  consort credential add ceph --prefix s3://survey/ --endpoint https://s3.example.org --user KEY --site meudon`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) (err error) {
		if len(r.Prefixes) == 0 || len(r.Sites) == 0 {
			return usageError(cmd, "give the archive's URLs with --prefix, and the sites that may receive the "+
				"credential with --site")
		}
		if r.CredentialSecret, err = a.readCredentialSecret(ctx, cmd, secret); err != nil {
			return err
		}
		return a.printSavedCredential(c.SaveCredential(ctx, args[0], r))
	})
	cmd.Flags().StringVar(&r.Kind, "kind", "", "token, cookie, password or s3 (default: s3 for s3://, otherwise token)")
	cmd.Flags().StringArrayVar(&r.Prefixes, "prefix", nil, "use the credential for this `URL` and everything "+
		"below it; repeatable")
	cmd.Flags().StringSliceVar(&r.Sites, "site", nil, "`site` that may receive the credential; repeatable")
	cmd.Flags().StringVar(&r.Endpoint, "endpoint", "", "`URL` of the S3 server (default: Amazon S3)")
	cmd.Flags().StringVar(&r.Region, "region", "", "`region` of the bucket")
	cmd.Flags().StringVar(&r.Header, "header", "", "`header` for a token, such as X-Api-Key or 'Authorization: Token'")
	cmd.Flags().BoolVar(&r.RequesterPays, "requester-pays", false, "agree to pay for the downloads, if the S3 "+
		`bucket is a "requester pays" bucket`)
	secret.addTo(cmd)
	return cmd
}

func (a *App) credentialRenewCommand() *cobra.Command {
	var secret secretFlags
	cmd := command("renew NAME", "Give a credential a new secret",
		`Replace the secret of a credential. Its prefixes, sites and user do not change. Your jobs that are HELD because of this
credential are queued again.`,
		"  consort credential renew eso\n  consort credential renew eso --secret-file token.txt",
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		next, err := a.readCredentialSecret(ctx, cmd, secret)
		if err != nil {
			return err
		}
		return a.printSavedCredential(c.ChangeCredential(ctx, args[0], userapi.ChangeCredential{CredentialSecret: next}))
	})
	secret.addTo(cmd)
	return cmd
}

func (a *App) credentialSetCommand() *cobra.Command {
	var r userapi.ChangeCredential
	cmd := command("set NAME", "Choose the sites that may receive a credential",
		"Replace the list of sites that may receive a credential. Their administrators could read it.",
		"  consort credential set eso --site meudon --site nice",
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		if len(r.Sites) == 0 {
			return usageError(cmd, "name all sites that may receive the credential with --site")
		}
		return a.printSavedCredential(c.ChangeCredential(ctx, args[0], r))
	})
	cmd.Flags().StringSliceVar(&r.Sites, "site", nil, "`site` that may receive the credential; repeatable")
	return cmd
}

func (a *App) credentialRemoveCommand() *cobra.Command {
	return command("rm NAME", "Remove a credential",
		`Remove a credential. No site gets it from now on. The password or token itself stays valid until you revoke it at
the archive.`,
		"  consort credential rm eso",
		argumentCount(1, 1), a.changeNamed((*userapi.Client).DeleteCredential, "Credential %s is removed."))
}

func (a *App) printSavedCredential(saved *userapi.SavedCredential, err error) error {
	if err != nil {
		return err
	}
	if a.output == jsonFormat {
		return a.printJSON(saved)
	}
	until := ""
	if !saved.Expires.IsZero() {
		until = ", valid until " + timeText(saved.Expires) + " UTC"
	}
	a.notify("Credential %s is stored%s. The administrators of these sites could read it: %s.%s",
		saved.Name, until, strings.Join(saved.Sites, ", "), saved.JobsText())
	return nil
}

// secretFlags say where a secret is. No flag takes the secret itself, because other users can see arguments.
type secretFlags struct{ user, file, sessionFile, expires string }

func (f *secretFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.user, "user", "", "your `name` at the archive; for S3, the access key")
	cmd.Flags().StringVar(&f.file, "secret-file", "-", "`file` with the secret; - is standard input")
	cmd.Flags().StringVar(&f.sessionFile, "session-token-file", "", "`file` with the session token of temporary keys for S3")
	cmd.Flags().StringVar(&f.expires, "expires", "",
		"`time` when the secret expires, such as 2027-03-01 or 60d (default: the expiry time in the secret, if it "+
			"is a JSON Web Token)")
}

func (a *App) readCredentialSecret(
	ctx context.Context, cmd *cobra.Command, f secretFlags,
) (s userapi.CredentialSecret, err error) {
	s.User = f.user
	if f.expires != "" {
		if life, err := config.ParseDuration(f.expires); err == nil {
			s.Expires = time.Now().Add(life.Std()).UTC().Truncate(time.Second)
		} else if s.Expires, err = value.ParseTime(f.expires); err != nil {
			return s, usageError(cmd, "--expires must be a time such as 2027-03-01, or a duration such as 60d")
		}
	}
	if f.sessionFile != "" {
		if s.SessionToken, err = a.readSecret(ctx, "Session token: ", f.sessionFile); err != nil {
			return s, err
		}
	}
	s.Secret, err = a.readSecret(ctx, "Secret (it is not shown): ", f.file)
	return s, err
}

// terminalLines are the lengths at which terminals cut a line without a word: those of macOS and of Linux.
var terminalLines = map[int]bool{1023: true, 4095: true}

// readSecret returns the text of a file without its last line break. The path "-" is standard input, or the answer to a
// question if that is a terminal.
func (a *App) readSecret(ctx context.Context, question, path string) (string, error) {
	in := a.In
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", fmt.Errorf("read the secret: %w", err)
		}
		defer f.Close()
		in = f
	} else if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		secret, err := a.askSecret(ctx, question)
		if terminalLines[len(secret)] {
			return "", fmt.Errorf("the terminal truncated the secret after %d bytes; use --secret-file", len(secret))
		}
		return secret, err
	}
	return interruptible(ctx, func() (string, error) {
		data, err := io.ReadAll(io.LimitReader(in, 4*userapi.MaxSecret)) // enough for the server to see that it is too long
		return strings.TrimRight(usertext.Decode(data), "\r\n"), err
	})
}
