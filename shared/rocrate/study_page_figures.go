package rocrate

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/notebook"
	"consort/shared/study"
	"consort/shared/usertext"
)

// Limits of what the page shows.
const (
	mostPictures = 12 // of a whole step, or of a notebook
	mostOthers   = 3  // results of a whole step without pictures
	mostLines    = 15
	startBytes   = 32 << 10
	maxNotebook  = 16 << 20
)

// pageFigure is a result at the top of the page.
type pageFigure struct {
	item Item

	Name, Size string
	Step       int // counts from 1
	URL        string
	Note       string
	More       string // about the files of its step that are not shown

	// At most one of these is set.
	Images   []string // URLs
	PDFShape string   // the width of its page over the height
	Text     string
}

func (f *pageFigure) ending() string { return strings.ToLower(path.Ext(f.item.Place)) }

// imageEndings are those that a browser shows as an image.
var imageEndings = []string{".png", ".jpg", ".jpeg", ".gif", ".svg", ".webp"}

func (f *pageFigure) isImage() bool { return slices.Contains(imageEndings, f.ending()) }

// IsFigure reports whether readers want to see a file before the other results.
func IsFigure(name string) bool {
	ending := strings.ToLower(path.Ext(name))
	return slices.Contains(imageEndings, ending) || slices.Contains([]string{".pdf", ".eps", ".ps", ".ipynb"}, ending)
}

func (f *pageFigure) isNotebook() bool { return f.ending() == ".ipynb" }

// findFigures returns the subjects in their order. A whole step stands for its first pictures.
func (s *Study) findFigures() (all []*pageFigure, _ error) {
	for _, subject := range s.AllSubjects() {
		figures, err := s.figuresOf(subject)
		if err != nil {
			return nil, err
		}
		for _, f := range figures {
			if !slices.ContainsFunc(all, func(other *pageFigure) bool { return other.item.Place == f.item.Place }) {
				all = append(all, f)
			}
		}
	}
	return all, nil
}

func (s *Study) figuresOf(subject Subject) ([]*pageFigure, error) {
	var pictures, others []*pageFigure
	results := 0
	err := s.EachJob(subject.Step, func(j JobItems) error {
		for _, item := range j.Items {
			if item.Kind != OfResult || subject.IsFile() && !subject.Names(j.ID, item.RecordFile) {
				continue
			}

			results++
			f := &pageFigure{item: item, Name: s.pageName(j, item), Size: config.Size(item.Size).Decimal(), Step: j.Step + 1}
			if IsFigure(item.Place) && len(pictures) < mostPictures {
				pictures = append(pictures, f)
			} else if len(others) < mostOthers {
				others = append(others, f)
			}
		}
		return nil
	})

	shown := pictures
	if shown == nil {
		shown = others
	}
	if more := results - len(shown); more > 0 {
		shown[len(shown)-1].More = fmt.Sprintf("Step %d wrote %s.", subject.Step+1, study.Count(more, "more file"))
	}
	return shown, err
}

// figureWriter keeps as much of a figure's content as the page needs.
type figureWriter struct {
	*pageFigure
	start []byte
}

func (w *figureWriter) Write(p []byte) (int, error) {
	most := startBytes
	if w.isNotebook() && w.item.Size <= maxNotebook {
		most = maxNotebook
	}
	w.start = append(w.start, p[:min(len(p), most-len(w.start))]...)
	return len(p), nil
}

// show chooses how the page shows a figure that the crate has.
func (f *pageFigure) show(start []byte) {
	f.URL = relative(f.item.Place)
	switch {
	case f.item.Size == 0:
		f.Note = "This file is empty."
	case f.isImage():
		f.Images = []string{f.URL}
	case f.ending() == ".pdf" && bytes.Contains(start, []byte("%PDF-")):
		f.PDFShape = shapeOfPDF(start)
	case f.isNotebook():
		f.Images = picturesOfNotebook(start)
		f.Note = "Open the notebook in Jupyter to see all its cells and plots."
	case isPlainText(start):
		f.showText(start)
	default:
		f.Note = "The page cannot show this kind of file. Open it with a suitable program."
	}
}

var mediaBox = lazyregexp.New(`/MediaBox\s*\[([-\d.\s]+)\]`)

// shapeOfPDF guesses if the size of the page is compressed or comes late. The browser's viewer then scrolls.
func shapeOfPDF(start []byte) string {
	shape := 4.0 / 3
	if m := mediaBox.FindStringSubmatch(string(start)); m != nil {
		var left, bottom, right, top float64
		_, err := fmt.Sscan(m[1], &left, &bottom, &right, &top)
		if err == nil && top > bottom {
			shape = min(max((right-left)/(top-bottom), 0.5), 5)
		}
	}
	return fmt.Sprintf("%.3f", shape)
}

func picturesOfNotebook(data []byte) (urls []string) {
	n, err := notebook.Parse(data)
	if err != nil {
		return nil
	}
	for _, cell := range n.Cells {
		for _, output := range cell.Outputs {
			if url := dataURL(output.Data); url != "" && len(urls) < mostPictures {
				urls = append(urls, url)
			}
		}
	}
	return urls
}

func dataURL(forms notebook.Forms) string {
	for _, mediaType := range []string{"image/png", "image/jpeg", "image/gif"} {
		if text := forms[mediaType]; text != "" {
			return "data:" + mediaType + ";base64," + strings.TrimSpace(string(text))
		}
	}
	if text := forms["image/svg+xml"]; text != "" {
		return "data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString([]byte(text))
	}
	return ""
}

// isPlainText excludes PostScript, FITS and markup, whose first lines say nothing about the result.
func isPlainText(start []byte) bool {
	text := usertext.Decode(start)
	isOther := slices.ContainsFunc([]string{"%!", "SIMPLE  =", "<?xml", "<!", "<html"},
		func(mark string) bool { return strings.HasPrefix(text, mark) })
	return !isOther && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) })
}

func (f *pageFigure) showText(start []byte) {
	isCut := int64(len(start)) < f.item.Size
	if end := bytes.LastIndexByte(start, '\n'); isCut && end > 0 { // half a character would look like another encoding
		start = start[:end]
	}

	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(usertext.Decode(start))
	if study.HasKeys(text) { // search engines read the page
		f.Note = "Open the file to read its text."
		return
	}

	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if isCut || len(lines) > mostLines {
		f.Note = "These are the first lines of the file."
	}
	for _, line := range lines[:min(len(lines), mostLines)] {
		f.Text += usertext.Shorten(line, 300) + "\n"
	}
}
