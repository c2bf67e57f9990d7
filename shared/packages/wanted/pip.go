package wanted

import (
	"cmp"
	"errors"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/usertext"
)

var (
	comment    = lazyregexp.New(`(^|\s)#.*`)
	hashOption = lazyregexp.New(`\s+--hash[= ]\s*sha256:([0-9a-f]{64})`)
	option     = lazyregexp.New(`^(--[a-z-]+|-[a-z])[= ]?\s*(.*)$`)
	otherHash  = lazyregexp.New(`\s+--hash[= ]\s*\w+:\w+`)
	// byName leaves all but the start of a requirement to uv.
	byName = lazyregexp.New(`^[A-Za-z0-9][\w.-]*\s*($|==|[\[(<>~!;@])|^[\w.-]*\$\{`)
	// bySource has extras, a path or URL, extras again, and markers.
	bySource = lazyregexp.New(`^(?:[\w.-]+\s*(\[[^]]*\])?\s*@\s*)?([^;]+?)(\[[^]]*\])?\s*(;.*)?$`)
	isSource = lazyregexp.New(`^\.|[/\\]|\.(whl|zip|tar\.gz)$`)
	// ofPip matches packages that conda installs with pip.
	ofPip             = lazyregexp.New(`^(pip|setuptools|wheel|packaging)\s*[<>=!~][<>=!~\d.,*\s]+$`)
	localSubdirectory = lazyregexp.New(`^file:.*[#&]subdirectory=`)
	// buildFolder matches what "pip freeze" prints for a conda package.
	buildFolder = lazyregexp.New(`^file://.*/work(/dist/.*)?$`)
)

func (r *reader) readRequirements(file, text string, into *[]Requirement) {
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines) && r.entries <= maxEntries; i++ {
		at := place{file, i + 1}
		var joined strings.Builder
		for ; ; i++ {
			line, continues := strings.CutSuffix(strings.TrimRight(comment.ReplaceAllString(lines[i], ""), " \t"), `\`)
			if joined.WriteString(line); !continues || i+1 == len(lines) {
				break
			}
		}
		if line := usertext.Trim(joined.String()); line != "" {
			r.addPip(at, line, into)
		}
	}
}

// addPip adds a line of a requirements.txt.
func (r *reader) addPip(at place, text string, into *[]Requirement) {
	if !r.accepts(at, text) {
		return
	}
	req := Requirement{Text: usertext.Trim(hashOption.ReplaceAllString(text, "")), Where: at.String()}
	for _, m := range hashOption.FindAllStringSubmatch(text, -1) {
		req.Hashes = append(req.Hashes, m[1])
	}
	if otherHash.MatchString(req.Text) {
		req.Text = otherHash.ReplaceAllString(req.Text, "")
		r.Notes = append(r.Notes, at.String()+": only hashes of the kind sha256 are checked")
	}
	name := packages.NameIn(req.Text)
	flag, source := option.FindStringSubmatch(req.Text), bySource.FindStringSubmatch(req.Text)
	switch {
	case !isOneLine(req.Text):
		r.refuse(at, "%.60q must be one line of text; write each requirement as a separate entry", req.Text)
	case flag != nil:
		r.addOption(at, flag[1], strings.Trim(flag[2], `"'`), into)
	case source != nil && buildFolder.MatchString(source[2]) && r.lacks(LocalPath(source[2])):
		r.refuse(at, "%s points to the temporary directory in which conda built the package; create the "+
			"requirements file again with: pip list --format=freeze", name)
	case source != nil && localSubdirectory.MatchString(source[2]):
		r.refuse(at, "#subdirectory is not supported for a local file; give the path of the package's own directory")
	case source != nil && isSource.MatchString(source[2]) && into == &r.Pip:
		req.Source, req.Text = at.resolve(LocalPath(source[2])), source[1]+source[3]+source[4]
		*into = append(*into, req)
		r.isAdapted = true // uv gets a wheel in its place
	case !byName.MatchString(req.Text):
		r.refuse(at, `%.60q is not a requirement such as "emcee", "emcee==3.1.6" or "./mylib"`, req.Text)
	case name == "python":
		r.refuse(at, "pip cannot install Python; %s", r.advice(`write conda = ["python=3.13"] in [packages]`,
			"remove the line, and write the version into the file .python-version"))
	case otherSystem.MatchString(name) && strings.HasPrefix(name, "py") && !strings.Contains(req.Text, ";"):
		r.leaveOut(at, name)
		r.isAdapted = true
	case ofPip.MatchString(req.Text) && into == &r.Pip:
		r.Conda = append(r.Conda, Requirement{Text: strings.ReplaceAll(req.Text, " ", ""), Where: req.Where, IsFromPip: true})
	default:
		*into = append(*into, req)
	}
}

func (r *reader) lacks(file string) bool {
	_, err := r.read(file)
	return errors.Is(err, fs.ErrNotExist)
}

// AllPackages in List.OnlyWheels allows source archives only if there is no solution without them.
const AllPackages = ":all:"

// WithPaths returns the list as it is read from another folder. convert gets each relative path.
func (l *List) WithPaths(convert func(string) string) *List {
	move := func(name string) string {
		if name == "" || path.IsAbs(name) || strings.Contains(name, ":/") {
			return name
		}
		return convert(name)
	}

	moved := *l
	moved.Pip = slices.Clone(l.Pip)
	for i, r := range l.Pip {
		moved.Pip[i].Source = move(r.Source)
	}
	moved.Options = slices.Clone(l.Options)
	for i, option := range l.Options {
		if dir, isFolder := strings.CutPrefix(option, "--find-links="); isFolder {
			moved.Options[i] = "--find-links=" + move(dir)
		}
	}
	moved.From = moved.fingerprint()
	return &moved
}

// LocalPath returns the path of a file: URL, and any other text as it is.
func LocalPath(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "file" {
		return text
	}
	if len(u.Path) > 2 && u.Path[2] == ':' { // a drive of Windows
		return u.Path[1:]
	}
	return cmp.Or(u.Path, u.Opaque)
}

func (r *reader) addOption(at place, name, value string, into *[]Requirement) {
	isRemote := strings.HasPrefix(value, "http://") || strings.HasPrefix(value, "https://")
	switch {
	case isRemote && (name == "-r" || name == "--requirement") && into == &r.Pip:
		r.Pip = append(r.Pip, Requirement{Text: "-r " + value, Where: at.String()})
		return
	case isRemote && slices.Contains([]string{"-r", "--requirement", "-c", "--constraint"}, name):
		r.Verbatim = append(r.Verbatim, "-c "+value)
		return
	}

	switch name {
	case "-c", "--constraint":
		into = &r.Constraints
		fallthrough
	case "-r", "--requirement":
		if file, text, ok := r.open(at, LocalPath(value)); ok {
			r.readRequirements(file, text, into)
		}
	case "-e", "--editable":
		if !isSource.MatchString(value) || strings.HasPrefix(value, "-") {
			value = "./" + value
		}
		next := len(*into)
		r.addPip(at, value, into)
		if next < len(*into) {
			(*into)[next].IsEditable = true
		}
	case "-i", "--index-url":
		r.Options = append(r.Options, "--index-url="+value)
	case "-f", "--find-links":
		r.Options = append(r.Options, "--find-links="+at.resolve(value))
	case "--extra-index-url", "--trusted-host":
		r.Options = append(r.Options, name+"="+value)
	case "--no-index", "--pre":
		r.Options = append(r.Options, name)
	case "--prefer-binary":
		r.OnlyWheels = append(r.OnlyWheels, AllPackages)
	case "--only-binary":
		r.OnlyWheels = append(r.OnlyWheels, strings.Fields(strings.ReplaceAll(value, ",", " "))...)
		r.isAdapted = r.isAdapted || slices.Contains(r.OnlyWheels, AllPackages)
	case "--require-hashes": // each lock is made like that
	default:
		r.Verbatim = append(r.Verbatim, strings.TrimSpace(name+" "+value))
	}
}
