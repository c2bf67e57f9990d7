// Package allow helps an administrator to allow a job definition: it fetches the definition, computes its digest here,
// shows everything that would run, and adds a rule to the policy. It also adds the tables of software.
package allow

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"consort/agent/policy"
	"consort/shared/atomicfile"
)

// ErrNotOwner means that this account may not write the policy. Somebody else must add the rule.
var ErrNotOwner = errors.New("this account cannot change the policy")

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
		return fmt.Errorf("restore the owner of the policy file: %w", err)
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
