package jobpage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/response"
	"consort/coordinator/jobs"
	"consort/coordinator/preview"
	"consort/shared/votable"
)

// sending is how the script sends a file to programs on the user's machine, by SAMP.
type sending struct {
	MessageType, LinkURL string
	Name, ID             string
	Format               string // for table.load.stil
}

// addSending offers a result to the programs that can load it. In a FITS file with other data, each table has an offer
// of its own.
func (v *jobView) addSending(r *resultView, size int64) {
	offer := func(messageType string, more ...string) *sending {
		query := url.Values{"result": {r.ID}}
		if more != nil {
			query.Set(more[0], more[1])
		}
		return &sending{
			MessageType: messageType, LinkURL: v.path("jobs", v.id, "link") + "?" + query.Encode(), Name: r.FileName, ID: r.ID,
		}
	}

	switch p := r.Preview; {
	case p == nil:
	case p.FITS != nil:
		count := map[string]int{}
		for _, hdu := range p.FITS.HDUs {
			count[hdu.Kind]++
		}
		if r.Sending = offer("table.load.fits"); count["image"] > 0 {
			r.Sending = offer("image.load.fits")
		}
		for i, hdu := range p.HDUs {
			if hdu.Kind == "table" && count["image"]+count["table"] > 1 {
				p.HDUs[i].Sending = offer("table.load.fits", "hdu", strconv.Itoa(i))
				p.HDUs[i].Sending.ID += "-" + strconv.Itoa(i)
			}
		}
	case p.TableFormat == preview.VOTable:
		r.Sending = offer("table.load.votable")
	case p.TableFormat == preview.TextTable || p.TableFormat == preview.FixedTable:
		if size <= preview.MaxConverted {
			r.Sending = offer("table.load.votable", "as", "votable")
		} else {
			p.Note = strings.TrimSpace(p.Note + " The table is too large to be sent to TOPCAT. Download it, and open it there.")
		}
	case p.TableFormat != "":
		r.Sending = offer("table.load.stil")
		r.Sending.Format = string(p.TableFormat)
	}
}

// sendAsVOTable answers with a table of text as a VOTable, and closes the file.
func sendAsVOTable(c *fiber.Ctx, f *jobs.File) error {
	var conversion *preview.Conversion
	err := withDrawTime(c, func(ctx context.Context) (err error) {
		conversion, err = preview.NewConversion(ctx, previewFile(f))
		return err
	})
	if errors.Is(err, preview.ErrNoTable) {
		err = httperror.BadRequest(fmt.Sprintf("%s: %v", f.Name, err))
	}
	var memory *response.Reservation
	if err == nil {
		memory, err = response.ReserveMemory(c, response.StreamMemory+conversion.Memory)
	}
	if err != nil || c.Method() == fiber.MethodHead {
		defer f.Close()
	}
	if err != nil {
		return err
	}
	return memory.StreamWhole(c, votable.ContentType, func(w io.Writer) error {
		defer f.Close()
		return conversion.Write(w)
	})
}
