package ownscript

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
	"consort/shared/delivery"
	"consort/shared/lazyregexp"
	"consort/shared/shellword"
	"consort/shared/study"
)

// uploadedLists returns the texts of the uploaded files that can name an index or a channel, by their paths.
func (s *Script) uploadedLists() map[string][]byte {
	texts := map[string][]byte{}
	for p, f := range s.files.All() {
		namesIndexes := s.Origin.Lists[strings.ToLower(p)] || isInstallerConfig(p)
		if namesIndexes && f.Info.Size() <= study.MaxSearchedFile {
			texts[p], _ = os.ReadFile(s.local(p)) // a directory has none
		}
	}
	return texts
}

// passwordInURL does not match a variable or a placeholder in the place of the password.
var passwordInURL = lazyregexp.New(`\bhttps?://[^/\s:@"']*:[^/\s@"'$<{*][^/\s@"']*@`)

// checkLogins refuses to store a list with a password. A stored sweep already has its lists.
func (s *Script) checkLogins() error {
	if s.Earlier != nil {
		return nil
	}
	texts := s.uploadedLists()
	for _, p := range slices.Sorted(maps.Keys(texts)) {
		if passwordInURL.Match(texts[p]) {
			return fmt.Errorf("%s has a password in a URL, and would be stored on the server. Move the login to ~/.netrc, "+
				"or add --without %s: the job still gets the packages of a list that is not uploaded", p, shellword.Quote(p))
		}
	}
	return nil
}

// warnOfKeys names the uploaded lists that may have the key of an index or a channel.
func (s *Script) warnOfKeys(context.Context) error {
	var exposed, withToken []string
	tokens := s.tokensOfIndexes()
	for p, content := range s.uploadedLists() {
		switch {
		case passwordInURL.Match(content): // see checkLogins
		case study.FileHasKeys(content):
			exposed = append(exposed, p)
		case slices.ContainsFunc(tokens, func(token string) bool { return strings.Contains(string(content), token) }):
			withToken = append(withToken, p)
		}
	}

	if withToken != nil {
		slices.Sort(withToken)
		s.Warnf("Warning: these files are uploaded, and contain the URL of an index from your variables, whose path may "+
			"have a token: %s. If it is a token, add --without FILE.", project.Some(withToken))
	}

	if exposed != nil {
		slices.Sort(exposed)
		s.Warnf("Warning: these files are uploaded, and seem to contain a password or key in a URL: %s. Move the "+
			"credential to ~/.netrc, or add --without FILE.", project.Some(exposed))
	}
	return nil
}

var (
	urlPath   = lazyregexp.New(`://[^/\s]+(/[^\s,]*)`)
	tokenLike = lazyregexp.New(`/t/[^/]+|[A-Za-z0-9]{16,}|[0-9a-f-]{36}`)
)

// tokensOfIndexes returns the parts that look like tokens in the paths of the indexes that the user's variables name.
func (s *Script) tokensOfIndexes() (tokens []string) {
	for _, name := range strings.Fields(`UV_INDEX UV_DEFAULT_INDEX UV_INDEX_URL UV_EXTRA_INDEX_URL UV_FIND_LINKS
		PIP_INDEX_URL PIP_EXTRA_INDEX_URL PIP_FIND_LINKS`) {
		value, _ := s.lookupEnv(name)
		for _, m := range urlPath.FindAllStringSubmatch(value, -1) {
			tokens = append(tokens, tokenLike.FindAllString(m[1], -1)...)
		}
	}
	return slices.DeleteFunc(tokens, func(token string) bool { return !strings.ContainsAny(token, "0123456789") })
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

// givesVariable reports whether the command itself sets a variable.
func (s *Script) givesVariable(name string) bool {
	_, isGiven := s.variables[name]
	return isGiven || slices.Contains(s.SecretNames, name) || name == pythonPathName && s.namesPythonPath
}

// variablesOf returns the variables of a list. It refuses those of a file that may be private.
func (s *Script) variablesOf(ctx context.Context, list *lists.List) (map[string]string, error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(list.Variables)), s.givesVariable)
	if len(names) == 0 {
		return nil, nil
	}

	for _, name := range names {
		if err := checkVariableName(name); err != nil && s.Earlier == nil {
			return nil, fmt.Errorf("%s: %w; take that variable out of the list", list.VariablesFile, err)
		}
	}

	all := strings.Join(names, ", ")
	why := s.whyPrivate(ctx, list.VariablesFile)
	switch {
	case why == "":
		s.Warnf("These variables from %s are stored with the job, and their values are not encrypted: %s", list.VariablesFile, all)
		return list.Variables, nil
	case s.Earlier != nil: // the sweep was created without them
		return nil, nil
	}
	return nil, fmt.Errorf("the variables of %s may be private, because %s: %s. Pass each one with --env NAME=VALUE or "+
		"--secret NAME", list.VariablesFile, why, all)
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
