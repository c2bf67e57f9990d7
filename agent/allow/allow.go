// Package allow helps an administrator to allow a job definition: it fetches the definition, computes its digest here,
// shows everything that would run, and adds a rule to the policy. It also adds the tables of software.
package allow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"consort/agent"
	"consort/agent/client"
	"consort/agent/policy"
	"consort/shared/atomicfile"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/tlsconfig"
)

// ErrNotOwner means that this account may not write the policy. Somebody else must add the rule.
var ErrNotOwner = errors.New("this account cannot change the policy")

// Fetch fetches a definition from the coordinators. ref is a name, for the newest version, or NAME@VERSION. The digest
// of the bundle is computed from the files, so the coordinators cannot show one code and send another one later. The
// files are in spool.
func Fetch(ctx context.Context, site agent.Config, ref string, spool *definition.Spool) (*definition.Bundle, error) {
	key, err := site.LoadKey()
	if err != nil {
		return nil, err
	}
	conf, err := tlsconfig.Client(site.CAFile)
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Config{
		Servers: site.Servers, Site: site.Site, ClusterID: site.Cluster, Key: key, Version: site.Version, TLS: conf,
		NodesFile: site.NodesFile(),
	})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	for range site.Servers { // each failed call selects the next server
		files, callErr := fetchFiles(ctx, c, ref, spool)
		if err = callErr; err == nil {
			return check(ref, files)
		}
		if client.IsFinal(err) {
			break
		}
	}
	return nil, fmt.Errorf("fetch the definition %s: %w", ref, err)
}

func fetchFiles(
	ctx context.Context, c *client.Client, ref string, spool *definition.Spool,
) (map[string]definition.File, error) {
	answer, err := c.Definition(ctx, ref)
	if err != nil {
		return nil, err
	}
	files, left := definition.NewFiles(answer.Files), int64(definition.MaxTotalSize+config.MaxFile)
	for _, f := range answer.List[:min(len(answer.List), definition.MaxFiles+1)] {
		r, w := io.Pipe()
		var fetching sync.WaitGroup
		fetching.Go(func() { w.CloseWithError(c.DefinitionFile(ctx, answer.Name+"@"+answer.Version, f.SHA256, w)) })
		file, err := spool.Add(f.Path, r, min(left, definition.SizeLimit(f.Path)))
		r.Close()
		fetching.Wait()
		if err != nil {
			return nil, err
		}
		if file.SHA256 != f.SHA256 {
			return nil, fmt.Errorf("the file %.200q arrived incomplete or damaged", f.Path)
		}
		files[f.Path], left = file, left-file.Size
	}
	return files, nil
}

// check reads the files, and refuses a definition with another name or version than the requested ones.
func check(ref string, files map[string]definition.File) (*definition.Bundle, error) {
	bundle, err := definition.FromSources(files)
	if err != nil {
		return nil, fmt.Errorf("this program cannot read the definition %s: %w", ref, err)
	}
	d := bundle.Definition
	wanted, _ := ids.SplitDraft(strings.TrimSuffix(ref, "@"+ids.NewestDraft))
	if wanted != d.Name && wanted != d.Name+"@"+d.Version {
		return nil, fmt.Errorf("the coordinators sent %s@%s instead of %s", d.Name, d.Version, ref)
	}
	return bundle, nil
}

// Text returns a rule as lines for policy.toml.
func Text(rule policy.Rule) (string, error) {
	var text bytes.Buffer
	err := toml.NewEncoder(&text).SetIndentTables(false).Encode(struct {
		Allow []policy.Rule `toml:"allow"`
	}{[]policy.Rule{rule}})
	if err != nil {
		return "", fmt.Errorf("write the rule: %w", err)
	}
	return strings.TrimSpace(text.String()) + "\n", nil
}

// Check returns an error if the policy at path would not be valid with the rule.
func Check(path, rule string) error {
	_, err := extend(path, rule)
	return err
}

// Add appends a rule to the policy at path. The rest of the file does not change. It fails with ErrNotOwner if this
// account may not change the file.
func Add(path, rule string) error {
	return change(path, func(path string) ([]byte, error) { return extend(path, rule) })
}

// change replaces the policy at path by the text that edit makes of it.
func change(path string, edit func(path string) ([]byte, error)) error {
	path, err := filepath.EvalSymlinks(path) // a link must remain one
	if err != nil {
		return fmt.Errorf("find the policy: %w", err)
	}
	text, err := edit(path)
	if err != nil {
		return err
	}

	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if unix.Access(path, unix.W_OK) != nil || unix.Access(filepath.Dir(path), unix.W_OK) != nil {
		return fmt.Errorf("%w %s", ErrNotOwner, path)
	}
	return replace(path, text, info)
}

// replace writes the file anew, with the same mode and owner.
func replace(path string, text []byte, before fs.FileInfo) error {
	if err := atomicfile.Write(path, text, before.Mode().Perm()); err != nil {
		return err
	}
	owner := before.Sys().(*syscall.Stat_t)
	if int(owner.Uid) == os.Getuid() && int(owner.Gid) == os.Getgid() {
		return nil
	}
	if err := os.Chown(path, int(owner.Uid), int(owner.Gid)); err != nil && os.Getuid() == 0 {
		return fmt.Errorf("give the policy back to its owner: %w", err)
	}
	return nil
}

// read returns the policy at path, and its text with a line feed at the end.
func read(path string) (*policy.Policy, []byte, error) {
	p, err := policy.Load(path)
	if err != nil {
		return nil, nil, fmt.Errorf("correct the policy first: %w", err)
	}
	text, err := os.ReadFile(path)
	if len(text) > 0 && text[len(text)-1] != '\n' {
		text = append(text, '\n')
	}
	return p, text, err
}

// extend returns the text of the policy at path with the rule at its end. Both texts must be valid.
func extend(path, rule string) ([]byte, error) {
	before, text, err := read(path)
	if err != nil {
		return nil, err
	}
	text = append(append(text, '\n'), rule...)

	after, err := policy.Parse(path, text)
	if err != nil {
		return nil, fmt.Errorf("the policy would not be valid with this rule: %w", err)
	}
	if len(after.Allow) != len(before.Allow)+1 {
		return nil, fmt.Errorf("the policy %s changed in the meantime; try again", path)
	}
	return text, nil
}
