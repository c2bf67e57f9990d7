package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"consort/shared/fits"
	"consort/shared/lazyregexp"
	"consort/shared/meter"
	"consort/shared/table"
)

// Limits of the plot of a spectrum.
const (
	maxPoints       = 1 << 20
	maxSpectrumRead = 64 << 20 // bytes of a table
	maxSpectrumCell = 4 << 20  // bytes of an array in a cell

	pointMemory = 56 // bytes
)

var errPoints = fmt.Errorf("the spectrum has more than %d points", maxPoints)

// spectrum has the points of a plot. Missing values are NaN.
type spectrum struct {
	xTitle, yTitle string
	x, y, errors   []float64 // errors is nil if there are none
}

// Plot writes the spectrum of a file as SVG, which adapts to any width. hdu counts only for FITS. If there is no
// spectrum that can be read, the picture says why. Its errors are those of reading, of writing and of ctx.
func Plot(ctx context.Context, w io.Writer, f File, hdu int) error {
	in := newInput(ctx, f, maxSpectrumRead+maxRead)
	defer in.hold.Release()
	s, err := readSpectrum(in, hdu)
	if err := in.failure(); err != nil {
		return fmt.Errorf("plot %q: %w", f.Name, err)
	}
	if errors.Is(err, errLimit) {
		err = errors.New("the table is too large")
	}
	_, err = io.WriteString(w, drawPlot(s, err))
	return err
}

func readSpectrum(in *input, n int) (*spectrum, error) {
	in, err := in.unpacked(2 * maxSpectrumRead)
	if err != nil {
		return nil, err
	}
	if head, _ := in.head(table.SniffBytes); table.Detect(head) != table.FITS {
		r, err := table.NewReader(in.beginning(maxSpectrumRead), table.Options{Hold: in.hold})
		if err != nil {
			return nil, err
		}
		return readColumns(in.hold, r)
	}

	hdus, err := readHDUs(in, min(n, maxHDUs-1)+1)
	switch {
	case n < 0 || n >= len(hdus):
		return nil, cmp.Or(err, errors.New("the file has no such HDU"))
	case hdus[n].HasPlot:
		return readLine(in, hdus[n])
	case hdus[n].Kind != "table":
		return nil, errors.New("this HDU has no spectrum")
	}
	r, err := table.NewFITSReader(hdus[n].header, in.from(hdus[n].data), maxSpectrumCell, in.hold)
	if err != nil {
		return nil, err
	}
	return readColumns(in.hold, r)
}

// line returns the first axis of an image that is longer than one pixel, and its length.
func (hdu *HDU) line() (axis string, length int64) {
	prefix := ""
	if hdu.Compressed {
		prefix = "Z"
	}
	for i := range hdu.header.Integer(prefix+"NAXIS", 0) {
		axis = strconv.FormatInt(i+1, 10)
		if length = hdu.header.Integer(prefix+"NAXIS"+axis, 1); length > 1 {
			break
		}
	}
	return axis, length
}

// readLine reads the first line of an image, with the linear or logarithmic coordinates of its header.
func readLine(in *input, hdu HDU) (*spectrum, error) {
	axis, length := hdu.line()
	read := readPixels
	if hdu.Compressed {
		read = readTiles
	} else {
		hdu.Width, hdu.Height = length, 1
	}
	hdu.Plane = 0
	if err := in.hold.Add(pointMemory / 2 * int(length)); err != nil {
		return nil, err
	}
	line, err := read(in, &hdu, length)
	if err != nil {
		return nil, err
	}

	title, coordinate := coordinates(hdu.header, axis)
	s := &spectrum{xTitle: title, yTitle: cmp.Or(hdu.header.Text("BUNIT"), "value"), y: line.values}
	for i := range s.y {
		s.x = append(s.x, coordinate(float64(i+1)))
	}
	return s, nil
}

// coordinates returns the title of an axis, and the coordinate of a pixel (FITS 4.0, section 8.4). Other algorithms
// than the linear and the logarithmic one keep the numbers of the pixels.
func coordinates(h *fits.Header, n string) (string, func(pixel float64) float64) {
	start, reference := h.Float("CRVAL"+n, math.NaN()), h.Float("CRPIX"+n, 0)
	step := h.Float("CD"+n+"_"+n, h.Float("CDELT"+n, 1)*h.Float("PC"+n+"_"+n, 1))
	name, algorithm := h.Text("CTYPE"+n), ""
	if len(name) == 8 && name[4] == '-' {
		name, algorithm = strings.TrimRight(name[:4], "-"), name[5:]
	}
	title := withUnit(cmp.Or(name, "coordinate"), h.Text("CUNIT"+n))

	switch {
	case math.IsNaN(start) || step == 0 || name == "MULTISPE":
	case algorithm == "LOG":
		return title, func(p float64) float64 { return start * math.Exp(step*(p-reference)/start) }
	case algorithm == "" && h.Integer("DC-FLAG", 0) == 1: // as IRAF and SDSS write logarithmic steps
		return title, func(p float64) float64 { return math.Pow(10, start+step*(p-reference)) }
	case algorithm == "":
		return title, func(p float64) float64 { return start + step*(p-reference) }
	}
	return "pixel", func(p float64) float64 { return p }
}

func withUnit(name, unit string) string {
	if unit == "" {
		return name
	}
	return name + " (" + unit + ")"
}

// The names of the columns of spectra, in lower case. A unit can follow, as in "wavelength_nm" or "flux (Jy)".
var (
	spectralName = lazyregexp.New(`^(wave(length|number)?|wl|lambda|loglam|freq(uency)?|nu|energy|e_ref|` +
		`vel(ocity)?|channel|spectral_axis)($|[_ (\[/])`)
	fluxName = lazyregexp.New(
		`^(flux|flam|fnu|f_lambda|f_nu|dnde|e2dnde|counts|rate|intensity|radiance|spec(trum)?|tb|t_b)($|[_ (\[/])`)
	errorName = lazyregexp.New(`(^|_)(err(or)?|sigma|unc(ertainty)?)$`)
)

// spectrumColumns returns the numbers of the columns of a spectrum; -1 for those that the table lacks.
func spectrumColumns(columns []table.Column) (x, y, errors int) {
	find := func(name *lazyregexp.Regexp, ucds ...string) int {
		return slices.IndexFunc(columns, func(c table.Column) bool {
			word, _, _ := strings.Cut(strings.ToLower(c.UCD), ";")
			lower := strings.ToLower(c.Name)
			return (name.MatchString(lower) || slices.Contains(ucds, word)) && !errorName.MatchString(lower)
		})
	}
	x = find(spectralName, "em.wl", "em.freq", "em.energy", "em.wavenumber")
	if y = find(fluxName, "phot.flux", "phot.flux.density", "phot.count"); y < 0 {
		return x, y, -1
	}
	return x, y, slices.IndexFunc(columns, func(c table.Column) bool {
		rest := strings.TrimPrefix(strings.ToLower(c.Name), strings.ToLower(columns[y].Name)) // "flux_err" or "err"
		return rest != "" && errorName.FindString(rest) == rest
	})
}

// isSpectrum reports whether a table has the columns of a spectrum, and the spectral one rises or falls in its first
// rows. A catalogue can have such columns, too.
func (t *Table) isSpectrum(columns []table.Column) bool {
	x, y, _ := spectrumColumns(columns)
	if x < 0 || y < 0 || x == y || x >= len(t.Columns) || len(t.Rows) == 0 {
		return false
	}
	values := numbers(strings.TrimSuffix(t.Rows[0][x], cutMark))
	if len(values) == 1 {
		for _, row := range t.Rows[1:] {
			values = append(values, number(row[x]))
		}
	}
	if len(values) < 2 {
		return false
	}
	for i := range values[1:] {
		if step := values[i+1] - values[i]; !(step*math.Copysign(1, values[1]-values[0]) > 0) {
			return false
		}
	}
	return true
}

// number returns NaN for a cell that is no number. It reads decimal commas, and the exponents of Fortran.
func number(cell string) float64 {
	v, err := strconv.ParseFloat(cell, 64)
	if err != nil {
		if v, err = strconv.ParseFloat(numberSpellings.Replace(cell), 64); err != nil {
			return math.NaN()
		}
	}
	return v
}

var numberSpellings = strings.NewReplacer(",", ".", "D", "e", "d", "e", "−", "-")

func numbers(cell string) (all []float64) {
	for word := range strings.FieldsSeq(cell) {
		all = append(all, number(word))
	}
	return all
}

// readColumns reads a spectrum with a row for each point, or one that is in the arrays of the first row, as ESO's are.
func readColumns(hold *meter.Hold, r *table.Reader) (*spectrum, error) {
	x, y, e := spectrumColumns(r.Columns)
	if x < 0 || y < 0 {
		return nil, errors.New("the table has no spectrum")
	}
	s := &spectrum{
		xTitle: withUnit(r.Columns[x].Name, r.Columns[x].Unit), yTitle: withUnit(r.Columns[y].Name, r.Columns[y].Unit),
	}
	for need := hold.Peak(); need(pointMemory*(len(s.x)|1023)) == nil && len(s.x) <= maxPoints; {
		row, err := r.Next()
		if err == io.EOF {
			return s, nil
		} else if err != nil {
			return nil, err
		}
		if row.Number == 1 && strings.Contains(strings.TrimSpace(row.Cells[x]), " ") {
			if err := need(pointMemory * min(strings.Count(row.Cells[x], " "), maxPoints)); err != nil {
				return nil, err
			}
			return s, s.setArrays(row.Cells[x], row.Cells[y])
		}
		s.x, s.y = append(s.x, number(row.Cells[x])), append(s.y, number(row.Cells[y]))
		if e >= 0 {
			s.errors = append(s.errors, number(row.Cells[e]))
		}
	}
	return nil, errPoints
}

func (s *spectrum) setArrays(x, y string) error {
	if strings.HasSuffix(x, cutMark) || strings.HasSuffix(y, cutMark) || strings.Count(x, " ") > maxPoints ||
		strings.Count(y, " ") > maxPoints {
		return errors.New("the arrays of the spectrum are too long")
	}
	if s.x, s.y = numbers(x), numbers(y); len(s.x) != len(s.y) {
		return errors.New("the arrays of the spectrum have different lengths")
	}
	return nil
}
