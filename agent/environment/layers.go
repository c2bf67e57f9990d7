package environment

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"

	"consort/shared/packages"
	"consort/shared/siteapi"
)

// newName returns a name that no installation has had.
func newName(id string) string { return id[:8] + "-" + strings.ToLower(rand.Text()[:6]) }

// layers returns the names of an environment's layers, from the lowest one up.
func (in *Installation) layers() []string {
	if in.Base == "" {
		return nil
	}
	return append([]string{in.Base}, in.Wheels...)
}

// layersOf returns the names of the layers of some environments.
func layersOf(environments ...Installation) map[string]bool {
	names := map[string]bool{}
	for _, in := range environments {
		for _, name := range in.layers() {
			names[name] = true
		}
	}
	return names
}

// hasValidLayers reports whether the names in a record are safe in paths.
func (in *Installation) hasValidLayers() bool {
	isInvalid := func(name string) bool { return !validName.MatchString(name) || name == in.Name }
	return !slices.ContainsFunc(slices.Concat(in.layers(), in.New), isInvalid)
}

func (in *Installation) installsConda() bool {
	return in.Base == "" || slices.Contains(in.New, in.Base)
}

// workshop names the folder in which the installer works. Conda packages must be installed at their final path, whereas
// the layers of wheels can be moved.
func (in *Installation) workshop() string {
	if slices.Contains(in.New, in.Base) {
		return in.Base
	}
	return in.Name
}

// packagesWhere returns a part of the lock.
func (r *Request) packagesWhere(isWanted func(packages.Package) bool) []packages.Package {
	return slices.DeleteFunc(slices.Clone(r.Environment.Packages), func(p packages.Package) bool { return !isWanted(p) })
}

// baseID is also the id of a lock with only these conda packages, so that its environment is a base for later locks.
func (r *Request) baseID() string {
	return packages.ID(r.Environment.Platform, r.packagesWhere(packages.Package.IsFromConda))
}

// wheelID identifies all that decides about the files in the layer of a wheel or source archive.
func (r *Request) wheelID(p packages.Package, base string) string {
	if p.Kind == packages.Wheel {
		return packages.Fingerprint([]string{r.Environment.Platform, r.pythonSeries(), p.File, p.SHA256})
	}

	// What is built has the path of the base's libraries in it.
	parts := r.packagesWhere(func(other packages.Package) bool {
		return other == p || other.Kind == packages.BuildConda || other.For == p.Name
	})
	return packages.Fingerprint([]string{packages.ID(r.Environment.Platform, parts), base})
}

// pythonSeries is the same for Pythons that have their modules in the same folder, and compile them alike.
func (r *Request) pythonSeries() string {
	for _, p := range r.Environment.Packages {
		if p.Kind == packages.Conda && p.Name == "python" {
			numbers := strings.Split(p.Version, ".")
			variant := p.Build[strings.LastIndex(p.Build, "_")+1:] // such as cp314t
			return strings.Join(numbers[:min(2, len(numbers))], ".") + variant
		}
	}
	return ""
}

// wheelLayer is a package of pip, with the name of its layer.
type wheelLayer struct {
	packages.Package
	layer string
}

// newWheels returns the packages of pip that an installation installs.
func (r *Request) newWheels(in *Installation) (layers []wheelLayer) {
	for i, p := range r.packagesWhere(packages.Package.IsFromPip) {
		if i < len(in.Wheels) && slices.Contains(in.New, in.Wheels[i]) {
			layers = append(layers, wheelLayer{p, in.Wheels[i]})
		}
	}
	return layers
}

func (r *Request) bytesToFetch(in *Installation) int64 {
	return packages.Size(slices.Collect(maps.Values(r.neededFiles(in))))
}

// chooseLayers gives a new installation the author's layers that fit, and names for the others. It estimates the room
// for these. The error is errElsewhere if another installation is making one of them.
func (s *Store) chooseLayers(r *Request, in *Installation) error {
	all, err := r.list(anyName)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(other Installation) bool { return other.Author != r.Author })

	in.Base, in.Wheels, in.New = "", nil, nil
	var present []Installation
	choose := func(mark, id string) string {
		i := slices.IndexFunc(all, func(l Installation) bool { return l.ID == id && l.State == siteapi.Installed })
		if i >= 0 {
			present = append(present, all[i])
			return all[i].Name
		}
		in.New = append(in.New, mark+newName(id))
		return in.New[len(in.New)-1]
	}
	for _, p := range r.packagesWhere(packages.Package.IsFromPip) {
		if in.Base == "" {
			in.Base = choose("", r.baseID())
		}
		in.Wheels = append(in.Wheels, choose(wheelMark, r.wheelID(p, in.Base)))
	}

	for _, other := range all {
		if other.State == siteapi.Installing && other.ID != in.ID && overlap(in, &other) && s.isWorthWaitingFor(&other) {
			return errElsewhere
		}
	}

	bytes, files := Sizes{}.Of(present...)
	in.Bytes = max(r.Environment.Bytes-bytes, r.bytesToFetch(in))
	in.Files = max(r.Environment.Files-files, 0)
	if excess := r.Offer.Excess(bytes+in.Bytes, files+in.Files); excess != "" { // no removal could make room
		return &Failure{Problem: excess}
	}
	return nil
}

// overlap reports whether two installations seem to install the same layer. Its names begin with its id.
func overlap(a, b *Installation) bool {
	isOfA := map[string]bool{}
	for _, name := range append([]string{a.Name}, a.New...) {
		id, _, _ := strings.Cut(name, "-")
		isOfA[id] = true
	}
	return slices.ContainsFunc(append([]string{b.Name}, b.New...), func(name string) bool {
		id, _, _ := strings.Cut(name, "-")
		return isOfA[id]
	})
}
