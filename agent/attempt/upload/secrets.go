package upload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file searches outputs and logs for the values of the job's secrets.
//
// The search has a read of its own, because an upload skips what the coordinators have already, and results that stay
// are not uploaded. It stores nothing: after a restart, the values are requested again and the search is repeated.
// A search that fails costs no results. The job's owner then learns that the job was not searched.

// secret is one value that is searched for.
type secret struct {
	name  string
	value []byte
}

// search is a search of files for some secrets.
type search struct {
	*Uploader
	secrets []secret
	names   []string // of the secrets of which all values are long enough
	failed  bool
}

// newSearch requests the values again, because their file is deleted when the code ends, and the code can change it.
func (u *Uploader) newSearch(ctx context.Context) *search {
	s := &search{Uploader: u}
	if !slices.ContainsFunc(u.Lease.Parameters, func(p siteapi.Parameter) bool { return p.Secret }) {
		return s
	}

	bundle, err := u.Definition(ctx)
	if err != nil {
		s.fail(err)
		return s
	}
	parameters, err := u.Client.Secrets(ctx, u.Ref())
	if err != nil { // as for an aborted job, whose values are deleted
		s.fail(err)
		return s
	}

	for _, p := range parameters {
		if variable := bundle.Definition.SecretVariable(p.Name); variable != "" {
			signed, _ := script.ParseSecret(p.Values)
			s.add(variable, []string{signed.Value})
		} else {
			s.add(p.Name, p.Values)
		}
	}
	return s
}

func (s *search) add(name string, values []string) {
	isShort := func(value string) bool { return utf8.RuneCountInString(value) < siteapi.MinSearchedSecret }
	if !slices.ContainsFunc(values, isShort) {
		s.names = append(s.names, name)
	}
	for _, value := range values {
		if isShort(value) {
			continue
		}
		var forms []string
		for _, form := range formsOf(value) { // a string in JSON often is JSON itself
			forms = append(forms, formsOf(form)...)
		}
		slices.Sort(forms)
		for _, form := range slices.Compact(forms) {
			s.secrets = append(s.secrets, secret{name, []byte(form)})
		}
	}
}

// formsOf returns a value, and what the usual libraries make of it in JSON. The coordinators decode a job's returned
// values, so tables and records would have the value itself.
func formsOf(value string) []string {
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(value)
	var ascii strings.Builder // as in Python
	for _, unit := range utf16.Encode([]rune(escaped)) {
		if unit < ' ' || unit > '~' {
			fmt.Fprintf(&ascii, `\u%04x`, unit)
		} else {
			ascii.WriteByte(byte(unit))
		}
	}
	forHTML, _ := json.Marshal(value) // it is a text

	return []string{value, escaped, ascii.String(), string(forHTML[1 : len(forHTML)-1]), strings.ReplaceAll(escaped, "/", `\/`)}
}

func (s *search) fail(err error) {
	if !s.failed {
		s.Logger.Warn("cannot search all outputs and logs for the job's secrets", "error", err)
	}
	s.failed = true
}

// inFile returns the name of a secret that a file contains, or "". With a hash, the file must have that content.
func (s *search) inFile(ctx context.Context, path, hash string) string {
	f, _, err := s.Dir.Open(path)
	if err != nil {
		s.fail(err)
		return ""
	}
	defer f.Close()

	m := matcher{secrets: s.secrets}
	read, err := staging.CopyAndHash(ctx, &m, f)
	switch {
	case m.found != "":
	case err != nil:
		s.fail(err)
	case hash != "" && read != hash:
		s.fail(fmt.Errorf("the file %q has changed since its upload", path))
	}
	return m.found
}

// markSecrets returns the lines of a manifest with their field Secret, and how many it has marked.
func (s *search) markSecrets(ctx context.Context, work string, files []job.Output) (_ []job.Output, marked int) {
	if len(s.secrets) == 0 {
		return files, 0
	}

	files = slices.Clone(files)
	known := map[string]string{} // by SHA-256
	for i, f := range files {
		if slices.ContainsFunc(s.secrets, func(x secret) bool { return bytes.Contains([]byte(f.Path), x.value) }) {
			s.fail(errors.New("the name of an output has a secret")) // leaving the file out would not hide its name
		}
		if filelist.IsFolder(f.Path) || f.Output == definition.CheckpointOutput {
			continue
		}
		name, isKnown := known[f.SHA256]
		if !isKnown {
			name = s.inFile(ctx, filepath.Join(work, f.LocalPath()), f.SHA256)
			known[f.SHA256] = name
		}

		files[i].Secret = name
		if name != "" {
			marked++
		}
	}
	return files, marked
}

// SearchSecrets searches the stored logs, and reports on the whole search. It returns nil if no secret was searched for,
// and an error only if ctx has ended.
func (u *Uploader) SearchSecrets(
	ctx context.Context, work string, sent Manifest, logs []siteapi.Log,
) (*siteapi.SecretSearch, error) {
	if sent.Parts == 0 && len(logs) == 0 {
		return nil, nil
	}
	s := sent.search
	if s == nil {
		s = u.newSearch(ctx)
	}
	if len(s.secrets) == 0 && !s.failed {
		return nil, nil
	}

	report := &siteapi.SecretSearch{Marked: sent.marked, Logs: map[string]string{}}
	for _, file := range u.logFiles(work) {
		hasContent := func(l siteapi.Log) bool { return l.Name == file.name && l.Size > 0 }
		if len(s.secrets) == 0 || !slices.ContainsFunc(logs, hasContent) {
			continue
		}
		if name := s.inFile(ctx, file.path, ""); name != "" { // only a part of the file may be stored
			report.Logs[file.name] = name
		}
	}
	if !s.failed {
		report.Searched = s.names
	}
	return report, context.Cause(ctx)
}

// errFound ends the read of a file.
var errFound = errors.New("the file contains a secret")

// matcher looks for secrets in all that is written to it.
type matcher struct {
	secrets []secret
	window  []byte // the end of the previous writes, in which a value may have begun
	found   string
}

func (m *matcher) Write(data []byte) (int, error) {
	m.window = append(m.window, data...)
	longest := 0
	for _, s := range m.secrets {
		if bytes.Contains(m.window, s.value) {
			m.found = s.name
			return 0, errFound
		}
		longest = max(longest, len(s.value))
	}

	m.window = slices.Delete(m.window, 0, max(0, len(m.window)-longest))
	return len(data), nil
}
