package direct

import (
	"path"
	"strings"

	"consort/shared/definition/starter"
	"consort/shared/lazyregexp"
	"consort/shared/notebook"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// providers are well-known packages whose module has another name.
var providers = map[string][]string{
	"PIL": {"pillow"}, "yaml": {"pyyaml"}, "sklearn": {"scikit-learn"}, "skimage": {"scikit-image"},
	"cv2": {"opencv", "opencv-python", "opencv-python-headless"}, "bs4": {"beautifulsoup4"},
	"pylab": {"matplotlib"}, "mpl_toolkits": {"matplotlib"}, "dateutil": {"python-dateutil"},
	"erfa": {"pyerfa"}, "casacore": {"python-casacore"}, "batman": {"batman-package"}, "lal": {"lalsuite"},
}

var libraryOfR = lazyregexp.New(`(?m)^[^#\n]*\b(?:library|require)\(\s*["']?([\w.]+)`)

// imported returns the normal names of the packages that the sources may load or the command may start.
func (c Code) imported() map[string]bool {
	names := map[string]bool{}
	add := func(modules []string) {
		for _, module := range modules {
			for _, name := range append([]string{module}, providers[module]...) {
				names[packages.Normal(name)] = true
			}
		}
	}

	add(startedBy(strings.Fields(c.CommandLine())))
	for _, file := range c.Files {
		if find := finders[strings.ToLower(path.Ext(file))]; find != nil {
			data, _ := c.ReadSource(file) // the list still names the packages
			add(find(data))
		}
	}
	return names
}

// startedBy returns the program of a command, and the module of "python -m".
func startedBy(words []string) []string {
	if len(words) > 2 && words[1] == "-m" {
		module, _, _ := strings.Cut(words[2], ".")
		return []string{strings.TrimRight(words[0], "0123456789."), module}
	}
	return words[:min(len(words), 1)]
}

// finders return the language of a source, and what it imports.
var finders = map[string]func([]byte) []string{".py": inPython, ".ipynb": inNotebook, ".r": inR}

func inPython(data []byte) []string { return append(starter.Imports(wanted.Text(data)), "python") }

func inR(data []byte) []string {
	names := []string{"r-base"}
	for _, m := range libraryOfR.FindAllStringSubmatch(wanted.Text(data), -1) {
		names = append(names, "r-"+m[1])
	}
	return names
}

func inNotebook(data []byte) (names []string) {
	n, err := notebook.Parse(data)
	if err != nil {
		return nil
	}

	find := inPython
	if n.Language() == "r" {
		find = inR
	}
	for _, cell := range n.Cells {
		if cell.Type == "code" {
			names = append(names, find([]byte(cell.Source))...)
		}
	}
	return names
}
