package solve

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// index is a package index that uv may use.
type index struct {
	Name, URL         string
	Default, Explicit bool
}

// uvSettings has the keys of [tool.uv] and uv.toml about indexes.
type uvSettings struct {
	Index    []index
	Extra    []string `toml:"extra-index-url"`
	Strategy string   `toml:"index-strategy"`
	Links    []string `toml:"find-links"`

	text   string // of the files, for the logins in their URLs
	tables []any  // all that the files tell uv
}

// readUVSettings joins the settings of the list, its project, the user and the environment. uv reports their mistakes.
func (p *Project) readUVSettings() (all uvSettings) {
	add := func(text []byte, isOwnFile bool) {
		if table := uvTable(text, isOwnFile); len(table) > 0 {
			all.tables = append(all.tables, table)
		}
		var doc struct {
			uvSettings
			Tool struct{ UV uvSettings }
		}
		_ = toml.Unmarshal(text, &doc)
		all.Index = slices.Concat(all.Index, doc.Index, doc.Tool.UV.Index)
		all.Extra = slices.Concat(all.Extra, doc.Extra, doc.Tool.UV.Extra)
		all.Links = slices.Concat(all.Links, doc.Links, doc.Tool.UV.Links)
		all.Strategy = cmp.Or(all.Strategy, doc.Strategy, doc.Tool.UV.Strategy)
		all.text += string(text) + "\n"
	}

	dir := p.path(".")
	if project := p.list.UV; project != nil {
		text, _ := readLimited(p.path(project.File))
		add(wanted.Header(wanted.Text(text)), false)
		dir = filepath.Dir(p.path(project.File))
	}
	home := cmp.Or(os.Getenv("XDG_CONFIG_HOME"), os.Getenv("APPDATA"), config.ExpandHome("~/.config"))
	files := []string{os.Getenv("UV_CONFIG_FILE")}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		files = append(files, filepath.Join(dir, "uv.toml"), filepath.Join(dir, "pyproject.toml"))
	}
	for _, dir := range append([]string{home}, filepath.SplitList(cmp.Or(os.Getenv("XDG_CONFIG_DIRS"), "/etc/xdg"))...) {
		files = append(files, filepath.Join(dir, "uv", "uv.toml"))
	}
	for _, file := range append(files, "/etc/uv/uv.toml") {
		text, _ := readLimited(file) // most do not exist
		add(text, filepath.Base(file) != "pyproject.toml")
	}

	for _, name := range []string{"UV_DEFAULT_INDEX", "UV_INDEX_URL", "UV_INDEX", "UV_EXTRA_INDEX_URL"} {
		for _, text := range strings.Fields(os.Getenv(name)) {
			m := namedIndex.FindStringSubmatch(text)
			all.Index = append(all.Index, index{Name: m[1], URL: m[2], Default: name == "UV_DEFAULT_INDEX" || name == "UV_INDEX_URL"})
			all.text += text + "\n"
		}
	}
	all.Strategy = cmp.Or(os.Getenv("UV_INDEX_STRATEGY"), all.Strategy)
	return all
}

// uvTable returns a whole uv.toml, or the table [tool.uv] of another file.
func uvTable(text []byte, isOwnFile bool) map[string]any {
	var whole map[string]any
	var other struct{ Tool struct{ UV map[string]any } }
	if isOwnFile {
		_ = toml.Unmarshal(text, &whole)
		return whole
	}
	_ = toml.Unmarshal(text, &other)
	return other.Tool.UV
}

var (
	namedIndex    = lazyregexp.New(`^(?:([\w.-]+)=)?(.*)$`)
	urlWithLogin  = lazyregexp.New(`https?://[^/\s"']+@[^\s"']+`)
	notInVariable = lazyregexp.New(`[^A-Z0-9]`)
)

// listOptions returns the options of the list. An export of uv also names the indexes that are only for some packages.
func (p *Project) listOptions() []string {
	if p.list.UV == nil {
		return p.list.Options
	}
	indexes := p.readUVSettings().Index
	return slices.DeleteFunc(slices.Clone(p.list.Options), func(option string) bool {
		_, address, _ := strings.Cut(withoutLogins(option), "=")
		return slices.ContainsFunc(indexes, func(i index) bool {
			return i.Explicit && strings.TrimRight(withoutLogins(i.URL), "/") == strings.TrimRight(address, "/")
		})
	})
}

// indexOrder explains where uv differs from pip. It returns "" if there is only one index, or the user has chosen.
func (r *resolution) indexOrder() string {
	settings := r.readUVSettings()
	hasSeveral := len(settings.Extra) > 0 ||
		slices.ContainsFunc(settings.Index, func(i index) bool { return !i.Default && !i.Explicit }) ||
		slices.ContainsFunc(r.tools.options, func(o string) bool { return strings.HasPrefix(o, "--extra-index-url=") })
	if !hasSeveral || settings.Strategy != "" || slices.Contains(r.tools.options, "--no-index") {
		return ""
	}
	return "Note: there are several package indexes, and the first one that has a package's name provides that package. " +
		"To take the newest version of all indexes, as pip does, set UV_INDEX_STRATEGY=unsafe-best-match and add " +
		r.advice("--update", "--update-packages") + "."
}

var namesIndex = lazyregexp.New(`index-url|find-links|no-index|--frozen`)

// usesOnlyPyPI reports whether nothing names another source of packages. With --frozen, uv does not compare the indexes
// of its lock with the settings.
func (p *Project) usesOnlyPyPI() bool {
	settings := p.readUVSettings()
	options := slices.Concat(p.tools.options, p.list.Options, cmp.Or(p.list.UV, new(wanted.UVProject)).Options)
	isNamed := namesIndex.MatchString(settings.text + strings.Join(options, " "))
	return settings.Index == nil && !isNamed && os.Getenv("UV_FIND_LINKS") == ""
}

// isAtPyPI reports whether the file of an index is public. A lock file of uv may have been made with other settings, so
// the file must then be on the server from which uv takes pip today. Asking for the package itself would reveal its name.
func (p *Project) isAtPyPI(ctx context.Context, e *packages.Environment, file string) bool {
	if !p.usesOnlyPyPI() || p.list.UV == nil {
		return p.usesOnlyPyPI()
	}
	known, err := p.solveWheels(ctx, e, []string{"pip"}, nil, "--no-deps", onlyBinary+wanted.AllPackages)
	return err == nil && len(known) == 1 && hostOf(known[0].url) == hostOf(file)
}

// loginFor returns the login that uv would send for a file, or nil. uv prints URLs without it.
func (p *Project) loginFor(file *url.URL) *url.Userinfo {
	settings := p.readUVSettings()
	var known []*url.URL
	for _, i := range settings.Index {
		prefix := "UV_INDEX_" + notInVariable.ReplaceAllString(strings.ToUpper(i.Name), "_")
		name, password := os.Getenv(prefix+"_USERNAME"), os.Getenv(prefix+"_PASSWORD")
		if u, err := url.Parse(i.URL); err == nil && name+password != "" {
			u.User = url.UserPassword(name, password)
			known = append(known, u)
		}
	}
	texts := slices.Concat(cmp.Or(p.tools, new(tools)).options, []string{settings.text})
	for _, text := range urlWithLogin.FindAllString(strings.Join(texts, " "), -1) {
		if u, err := url.Parse(text); err == nil {
			known = append(known, u)
		}
	}

	known = slices.DeleteFunc(known, func(u *url.URL) bool { return u.Scheme != file.Scheme || u.Host != file.Host })
	if len(known) == 0 {
		return netrcLogin(file.Hostname())
	}
	nearness := func(u *url.URL) (n int) { // one server can have several indexes
		for n < min(len(u.Path), len(file.Path)) && u.Path[n] == file.Path[n] {
			n++
		}
		return n
	}
	return slices.MaxFunc(known, func(a, b *url.URL) int { return nearness(a) - nearness(b) }).User
}

func netrcLogin(host string) *url.Userinfo {
	text, _ := os.ReadFile(cmp.Or(os.Getenv("NETRC"), config.ExpandHome("~/.netrc"))) // most people have none
	entry, words := map[string]string{}, strings.Fields(string(text))
	for i := 0; i+1 < len(words); i++ {
		if words[i] == "machine" || words[i] == "default" {
			clear(entry)
		}
		entry[words[i]] = strings.Trim(words[i+1], `"`)
		isForHost := entry["machine"] == host || entry["default"] != ""
		if isForHost && entry["login"] != "" && entry["password"] != "" {
			return url.UserPassword(entry["login"], entry["password"])
		}
	}
	return nil
}
