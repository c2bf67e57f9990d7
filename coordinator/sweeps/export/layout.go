package export

import (
	"fmt"
	"strings"

	"consort/shared/returned"
	"consort/shared/siteapi"
)

const (
	unitSuffix = "_unit"

	// maxPlainName leaves room for a number in the 68 characters of a name in FITS.
	maxPlainName = 64
)

func unitColumn(of string) column {
	return column{name: of + unitSuffix, ucd: "meta.unit", description: "Unit of " + of, declared: returned.Text}
}

// placeUnits gives each unit its spelling in the format, or else a column after all others.
func (f *File) placeUnits() {
	var unknown, respelled []string
	for i, c := range f.table.columns {
		if c.unit == "" {
			continue
		}
		f.columns[i].unit = f.format.unit(c.unit)
		switch unit := f.columns[i].unit; {
		case unit == "" && !c.isOurs: // the name core_seconds has its unit
			f.columns, f.units = append(f.columns, unitColumn(c.name)), append(f.units, c.unit)
			f.columns[len(f.columns)-1].observeDeclared(c.unit)
			unknown = append(unknown, fmt.Sprintf("%s (in column %s)", c.unit, c.name+unitSuffix))
		case unit != c.unit && unit != "":
			respelled = append(respelled, c.unit+" as "+unit)
		}
	}

	if len(unknown) > 0 && f.format.Name != "csv" { // which has no units at all
		f.Notes = append(f.Notes, "this format's standard does not define the "+listed("unit", unknown))
	}
	if len(respelled) > 0 {
		f.Notes = append(f.Notes, siteapi.UnitsNotePrefix+" of this format requires: "+listed("unit", respelled))
	}
}

// chooseNames makes the names fit the format, and differ in more than case, as STILTS and FITS need it.
func (f *File) chooseNames() {
	taken, keeps := map[string]bool{}, make([]bool, len(f.columns))
	for _, ours := range []bool{true, false} {
		for i, c := range f.columns {
			if lower := strings.ToLower(c.name); c.isOurs == ours && !taken[lower] && f.format.rename(c.name) == c.name {
				taken[lower], keeps[i] = true, true
			}
		}
	}

	var renamed []string
	for i, c := range f.columns {
		if keeps[i] {
			continue
		}
		base := f.format.rename(c.name)
		name := base
		for n := 2; taken[strings.ToLower(name)]; n++ {
			name = fmt.Sprint(base, "_", n)
		}
		f.columns[i].name, taken[strings.ToLower(name)] = name, true
		renamed = append(renamed, c.name+" to "+name)
	}
	if len(renamed) > 0 {
		f.Notes = append(f.Notes, "renamed, because the name is already used or not valid in this format: "+
			listed("column", renamed))
	}
}

// asciiName is for ECSV, about whose other names STILTS warns.
func asciiName(name string) string {
	return strings.Map(func(r rune) rune {
		if r > '~' {
			return '_'
		}
		return r
	}, oneLine(name))
}

func plainName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, name)
	if name == "" || name[0] <= '9' {
		name = "_" + name
	}
	return name[:min(len(name), maxPlainName)]
}
