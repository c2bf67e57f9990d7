package preview

import (
	"errors"
	"fmt"
	"io"

	"consort/shared/fits"
	"consort/shared/table"
)

// FITS describes the parts of a FITS file.
type FITS struct{ HDUs []HDU }

// HDU is a header with its data.
type HDU struct {
	Name string // EXTNAME, or ""
	Kind string // "image", "table", or "header" if there are no data that a page could show

	// Width, Height and Planes are the size of an image. A spectrum has Height 1, a cube several planes.
	Width, Height, Planes int64
	Compressed            bool  // the image is compressed in tiles
	HasImage              bool  // FITSImage can show the image, or a plane of the cube
	HasPlot               bool  // Plot can show the image or table, which is a spectrum
	Plane                 int64 // the one that FITSImage shows, from 0: the outer planes of a spectral cube are often blank

	Note  string // why an image or a table is not shown
	Cards []Card
	Table *Table // of a table

	header *fits.Header
	data   int64 // offset
}

// Card is a line of a FITS header. Comments and history have no Value.
type Card struct{ Key, Value, Comment string }

const (
	maxShown  = 1 << 10 // bytes read of one cell
	maxHDUs   = 50
	maxHeader = 1 << 20 // bytes of all headers of a file
)

// previewFITS returns what is readable of a file.
func previewFITS(in *input, rows int) *Preview {
	hdus, err := readHDUs(in, maxHDUs+1)
	p := &Preview{FITS: &FITS{HDUs: hdus[:min(len(hdus), maxHDUs)]}}
	if len(hdus) > maxHDUs {
		p.addNote(fmt.Sprintf("The file has more than %d HDUs; the rest are not shown.", maxHDUs))
	}

	free := room(maxTables)
	for i := range p.FITS.HDUs {
		if hdu := &hdus[i]; hdu.Kind == "table" {
			if tableErr := hdu.readTable(in, rows, &free); err == nil && tableErr != nil {
				err = fmt.Errorf("HDU %d: %w", i, tableErr)
			}
		}
	}
	if err != nil {
		p.addNote(noteOf(err))
	}
	return p
}

// readTable reads the first rows of a table. With an error, it keeps those before it.
func (hdu *HDU) readTable(in *input, rows int, free *room) error {
	r, err := table.NewFITSReader(hdu.header, in.from(hdu.data), maxShown, in.hold)
	if errors.Is(err, table.ErrUnsupported) {
		hdu.Note = noteOf(err)
		return nil
	} else if err != nil {
		return err
	}
	hdu.Table = newTable(r)
	_, err = hdu.Table.fill(r, free, rows, false)
	hdu.HasPlot = hdu.Table.isSpectrum(r.Columns)
	return err
}

// readHDUs reads the headers of at most n HDUs. With an error, it returns those before it, and those whose data are
// cut short.
func readHDUs(in *input, n int) ([]HDU, error) {
	var hdus []HDU
	headers := int64(0)
	for offset := int64(0); offset < in.file.Size && len(hdus) < n; {
		start := make([]byte, len(fits.ExtensionStart))
		if _, err := in.from(offset).ReadAt(start, 0); err != nil && err != io.EOF {
			return hdus, err
		} else if len(hdus) > 0 && string(start) != fits.ExtensionStart {
			return hdus, nil // the standard once allowed other data after the last HDU
		}

		h, err := table.ReadFITSHeader(in.from(offset), maxHeader, in.hold.Peak())
		size, data := int64(0), offset+h.Size
		if err == nil {
			size, err = h.DataSize()
		}
		if err != nil {
			return append(hdus, HDU{Kind: "header", Cards: cardsOf(h)}), fmt.Errorf("HDU %d: %w", len(hdus), err)
		}
		hdu := newHDU(h, data)
		if hdu.HasImage && in.file.Size == unknownSize && data+size > maxPlane {
			hdu.HasImage, hdu.Note = false, "No image: the file is compressed with gzip, and is too large to preview."
		}
		hdus = append(hdus, hdu)
		if data > in.file.Size-size {
			return hdus, fmt.Errorf("HDU %d: %w", len(hdus)-1, fits.ErrShort)
		}
		if headers += h.Size; headers > maxHeader {
			return hdus, errLimit
		}
		offset = fits.RoundUp(data + size)
	}
	return hdus, nil
}

func cardsOf(h *fits.Header) []Card {
	var cards []Card
	for _, c := range h.Cards {
		cards = append(cards, Card{cleanLine(c.Key), cleanLine(c.Value), cleanLine(c.Comment)})
	}
	return cards
}

func newHDU(h *fits.Header, data int64) HDU {
	hdu := HDU{Name: cleanLine(h.Text("EXTNAME")), Kind: "header", Cards: cardsOf(h), header: h, data: data}
	prefix := ""
	switch kind := h.Text("XTENSION"); {
	case h.Text("ZIMAGE") == "T":
		hdu.Compressed, prefix = true, "Z"
	case h.IsTable():
		hdu.Kind = "table"
		return hdu
	case kind != "" && kind != "IMAGE" || h.Text("GROUPS") == "T":
		hdu.Note = "This HDU has no preview: its data are neither an image nor a table."
		return hdu
	}

	axes := h.Integer(prefix+"NAXIS", 0)
	if axes < 1 || axes > 999 {
		return hdu
	}
	hdu.Width, hdu.Height, hdu.Planes = h.Integer(prefix+"NAXIS1", 0), 1, 1
	if axes > 1 {
		hdu.Height = h.Integer(prefix+"NAXIS2", 0)
	}
	for i := int64(3); i <= axes; i++ {
		hdu.Planes = fits.Multiply(hdu.Planes, h.Integer(fmt.Sprint(prefix, "NAXIS", i), 0))
	}
	if hdu.Width > 0 && hdu.Height > 0 && hdu.Planes > 0 {
		hdu.Kind = "image"
		hdu.Plane = (hdu.Planes - 1) / 2
		if third := h.Integer(prefix+"NAXIS3", 1); third > 1 && axes > 3 { // the fourth axis is mostly polarisation
			hdu.Plane = (third - 1) / 2
		}
		hdu.Note = hdu.whyNoPicture()
		hdu.HasPlot = hdu.Note == "" && hdu.isLine()
		hdu.HasImage = hdu.Note == "" && !hdu.isLine()
	}
	return hdu
}

func (hdu *HDU) isLine() bool { return min(hdu.Width, hdu.Height) == 1 }

// whyNoPicture returns a note for an image that neither FITSImage nor Plot can show, or "".
func (hdu *HDU) whyNoPicture() string {
	_, length := hdu.line()
	switch short, long := min(hdu.Width, hdu.Height), max(hdu.Width, hdu.Height); {
	case short > 1 && long/short > MaxSide, length == 1, long == 1 && hdu.Compressed:
		return "No image: the data are so narrow that the image would be only a line."
	case short == 1 && length > maxPoints:
		return sentence("no plot: " + errPoints.Error())
	}
	if hdu.Compressed {
		if _, err := newTileReader(hdu); err != nil {
			return sentence("no image: " + err.Error())
		}
	}
	return ""
}
