package policy

import (
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"consort/shared/siteapi"
)

// Data is a data folder: a folder of this site with the files that users name by URLs.
type Data struct {
	URL  string `toml:"url"`  // see siteapi.ParseDataURL
	Path string `toml:"path"` // absolute, and the same on the compute nodes

	// Definitions are the only codes that get the folder; missing: all do. See restricted.go.
	Definitions []string `toml:"definitions,omitempty"`
}

// FindData returns the data folder for a URL, and the name that the file or directory has there if it exists. Among
// several folders, the one with the longest URL is used.
func FindData(all []Data, address string) (folder, name string, found bool) {
	u, err := siteapi.ParseURL(address)
	if err != nil {
		return "", "", false
	}
	shortest := 0
	for _, d := range all {
		pattern, err := siteapi.ParseDataURL(d.URL)
		if err != nil {
			continue
		}
		rest, ok := pattern.FileName(u)
		if length := len(path.Clean("/" + rest)); ok && (!found || length < shortest) {
			folder, name, found, shortest = d.Path, rest, true, length
		}
	}
	return folder, name, found
}

// DataURLs returns the URLs of the data folders.
func (p *Policy) DataURLs() (urls []string) {
	for _, d := range p.Data {
		urls = append(urls, d.URL)
	}
	return urls
}

// ReadOnlyFolders returns the cache folder, the data folders, conda environments and unpacked images.
func (p *Policy) ReadOnlyFolders() (all []string) {
	if p.Cache.Path != "" {
		all = append(all, p.Cache.Path)
	}
	for _, d := range p.Data {
		all = append(all, d.Path)
	}
	for _, s := range p.Software {
		if s.Container == Charliecloud {
			all = append(all, s.From)
		} else if s.Conda != "" {
			all = append(all, s.Conda)
		}
	}
	return all
}

func dataProblems(data []Data) []problem {
	if len(data) > siteapi.MaxURLPatterns {
		return []problem{{"data", fmt.Sprintf("there are %d directories; the limit is %d", len(data), siteapi.MaxURLPatterns)}}
	}
	var all []problem
	seen := map[siteapi.URLPattern]bool{}
	for i, d := range data {
		key := fmt.Sprintf("data[%d].", i)
		pattern, err := siteapi.ParseDataURL(d.URL)
		if err != nil {
			all = append(all, problem{key + "url", err.Error()})
		} else if seen[pattern] {
			all = append(all, problem{key + "url", fmt.Sprintf("%q is a duplicate", d.URL)})
		}
		seen[pattern] = true

		all = append(all, mountProblems(key+"path", d.Path)...)
	}
	return all
}

// mountProblems checks the path of a folder that containers get. Colons and commas separate their mounts.
func mountProblems(key, dir string) []problem {
	if !filepath.IsAbs(dir) || strings.ContainsAny(dir, ":,\x00") {
		return []problem{{key, fmt.Sprintf("%q is not an absolute path without colons and commas", dir)}}
	}
	return nil
}
