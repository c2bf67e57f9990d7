package ownscript

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/study"
)

// warnOfKeys names the uploaded lists that have the login of an index or a channel.
func (s *Script) warnOfKeys(context.Context) error {
	var exposed []string
	for p, f := range s.files.All() {
		namesIndexes := s.Origin.Lists[strings.ToLower(p)] || isInstallerConfig(p)
		if f.Info.Size() > study.MaxSearchedFile || !namesIndexes {
			continue
		}
		content, _ := os.ReadFile(s.local(p)) // a directory has none
		if study.FileHasKeys(content) {
			exposed = append(exposed, p)
		}
	}

	if exposed != nil {
		slices.Sort(exposed)
		s.Warnf("Warning: these files are uploaded, and seem to contain a password or key in a URL: %s. Move the "+
			"credential to ~/.netrc, or add --without FILE.", project.Some(exposed))
	}
	return nil
}

// isInstallerConfig reports whether a path has settings of pip or conda.
func isInstallerConfig(p string) bool {
	for name := range strings.SplitSeq(p, "/") {
		isConstraints := strings.HasPrefix(name, "constraints") && strings.HasSuffix(name, ".txt")
		isOfPip := name == "pip.conf" || name == "pip.ini"
		if isConstraints || isOfPip || strings.HasSuffix(name, "condarc") {
			return true
		}
	}
	return false
}

// variablesOf returns the variables of a list, unless its file may be private.
func (s *Script) variablesOf(ctx context.Context, list *lists.List) map[string]string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(list.Variables)), func(name string) bool {
		_, isGiven := s.variables[name]
		return isGiven || slices.Contains(s.SecretNames, name) || name == pythonPathName && s.namesPythonPath
	})
	if len(names) == 0 {
		return nil
	}

	all := strings.Join(names, ", ")
	if why := s.whyPrivate(ctx, list.VariablesFile); why != "" {
		s.Warnf("Warning: the job does not get the variables of %s, because %s: %s. Pass them with --env or --secret.",
			list.VariablesFile, why, all)
		return nil
	}
	s.Warnf("These variables from %s are stored with the job, and their values are not encrypted: %s", list.VariablesFile, all)
	return list.Variables
}

// whyPrivate returns "" for a file that the user shares with the project.
func (s *Script) whyPrivate(ctx context.Context, file string) string {
	local := delivery.WithoutLinks(s.local(file))
	dir, name := filepath.Split(local)
	tracked, _ := project.ListFiles(ctx, dir, []string{"--literal-pathspecs"}, "--cached", "--", name) // fails without a repository

	switch p := s.relative(local); {
	case len(tracked) > 0:
		return ""
	case s.dir().IsIgnored(ctx, p):
		return "git ignores that file"
	case !filepath.IsLocal(p):
		return "that file is above the working directory and git does not track it"
	}
	return ""
}
