package request

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/config"
	"consort/shared/filelist"
	"consort/shared/meter"
	"consort/shared/userapi"
)

// headerAllowance is what the header of each file, and the buffer of the reader, may add to the limit of a form.
const headerAllowance = 16 << 10

// formReader reads the parts of a multipart form.
type formReader struct {
	form       *Form
	limits     Limits
	store      Store
	fieldLimit *fieldLimiter
	fieldBytes int          // of all values
	assigned   map[int]bool // files that UPLOAD assigned to an input, by index
}

// fieldLimiter limits the bytes of headers and fields, which are kept in memory. The content of files goes to the disk
// and has its own limit.
type fieldLimiter struct {
	r      io.Reader
	meter  *meter.Meter
	left   int64
	inFile bool // the content of a file is being read
}

func (l *fieldLimiter) Read(p []byte) (int, error) {
	if l.inFile {
		return l.r.Read(p)
	}
	if l.left <= 0 {
		return 0, httperror.TooLarge("the form's fields are too large in total; send large values as files")
	}
	n, err := l.r.Read(p[:min(int64(len(p)), l.left)])
	l.left -= int64(n)
	if refusal := l.meter.TakeNow(3 * n); refusal != nil { // for buffers that grow, and for the fields
		return 0, refusal
	}
	return n, err
}

func parseMultipart(c *fiber.Ctx, boundary string, limits Limits, store Store) (*Form, error) {
	if boundary == "" || len(boundary) > 70 { // RFC 2046, section 5.1.1
		return nil, httperror.BadRequest("the Content-Type has no valid boundary")
	}
	if store != nil {
		if err := reserve(c, 0, Length(c)); err != nil {
			return nil, err
		}
	}
	body, err := Body(c, 0)
	if err != nil {
		return nil, err
	}

	p := &formReader{
		form: limits.emptyForm(), limits: limits, store: store, assigned: map[int]bool{},
		fieldLimit: &fieldLimiter{r: body, meter: Meter(c), left: limits.Form + headerAllowance},
	}

	ctx := Context(c)
	for reader := multipart.NewReader(p.fieldLimit, boundary); ; {
		part, err := reader.NextRawPart()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = p.readPart(ctx, part)
		}
		if err != nil {
			return nil, multipartError(err)
		}
	}
	if err := Meter(c).Take(valueMemory * p.fieldBytes); err != nil {
		return nil, err
	}
	return p.form, p.resolveUploads(ctx)
}

// multipartError keeps errors of this package and of the store. All others are errors of the multipart parser, so the
// input is malformed.
func multipartError(err error) error {
	var own *httperror.Error
	switch {
	case errors.As(err, &own):
		return own
	case errors.Is(err, content.ErrTooLarge), content.IsNoRoom(err), errors.Is(err, errStore), errors.Is(err, meter.ErrBusy):
		return err
	}
	return httperror.BadRequest("the multipart form is malformed or incomplete")
}

// errStore marks errors of the store, which the client did not cause.
var errStore = errors.New("store an uploaded file")

// readPart reads one part. A part with a file name is a file, all others are fields.
func (p *formReader) readPart(ctx context.Context, part *multipart.Part) error {
	if len(part.Header.Values("Content-Disposition")) > 1 { // a proxy may have read the other one
		return httperror.BadRequest("a part of the form has more than one Content-Disposition")
	}
	kind, params, err := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
	name := params["name"]
	if err != nil || kind != "form-data" || name == "" || !utf8.ValidString(name) {
		return httperror.BadRequest("a part of the form has no \"Content-Disposition: form-data\" with a name")
	}
	switch strings.ToLower(part.Header.Get("Content-Transfer-Encoding")) {
	case "", "7bit", "8bit", "binary":
	default:
		return unsupported("Content-Transfer-Encoding is not supported in forms; send the parts without encoding")
	}

	fileName, isFile := params["filename"]
	if !isFile || name == p.limits.Document {
		return p.readField(name, part)
	}
	content := bufio.NewReader(part)
	if _, err := content.Peek(1); err == io.EOF && fileName == "" {
		return nil // browsers send this for a file field without a file
	}
	upload := jobs.Upload{
		Name: name, FileName: jobs.CleanFileName(fileName), ContentType: jobs.MediaType(part.Header.Get("Content-Type")),
	}
	return p.storeFile(ctx, upload, content)
}

func (p *formReader) readField(name string, part *multipart.Part) error {
	if header := part.Header.Get("Content-Type"); header != "" {
		_, params, err := mime.ParseMediaType(header)
		if err != nil {
			return badValue(name, "has a malformed Content-Type")
		}
		if err := checkCharset(params["charset"]); err != nil {
			return err
		}
	}
	value, err := io.ReadAll(io.LimitReader(part, p.limits.Value+1))
	if err != nil {
		return err
	}
	if err := checkParameter(name, string(value), int(p.limits.Value)); err != nil {
		return err
	}
	p.fieldBytes += len(name) + len(value)
	return p.form.addSent(name, string(value))
}

// storeFile puts a file into the store and adds it to the form.
func (p *formReader) storeFile(ctx context.Context, upload jobs.Upload, r io.Reader) error {
	if len(p.form.Files) >= p.limits.Files {
		return httperror.TooLarge(fmt.Sprintf("too many files in one request; the limit is %d", p.limits.Files))
	}
	if p.store == nil {
		return httperror.BadRequest("this URL does not accept files")
	}

	if p.fieldLimit != nil {
		p.fieldLimit.left += headerAllowance
		p.fieldLimit.inFile = true
		defer func() { p.fieldLimit.inFile = false }()
	}

	source := &errorRecorder{r: r}
	if upload.ContentType == filelist.TarType {
		return p.storeFolder(ctx, upload, source)
	}
	if upload.ContentType == userapi.UploadType {
		text := bufio.NewReader(source)
		if start, _ := text.Peek(len(userapi.HeldFolderMark)); string(start) == userapi.HeldFolderMark {
			return p.takeFolder(ctx, upload, text)
		}
		return p.takeUpload(ctx, upload, text)
	}
	stored, err := p.store.Put(ctx, source, p.limits.File)
	switch {
	case errors.Is(err, content.ErrTooLarge):
		return httperror.TooLarge(
			"the file " + shorten(upload.FileName) + " is too large; the limit is " + config.Size(p.limits.File).String(),
		)
	case source.err != nil:
		return source.err
	case err != nil:
		return fmt.Errorf("%w: %w", errStore, err)
	}
	upload.Content = stored
	p.form.Files = append(p.form.Files, upload)
	return nil
}

// takeUpload adds the file of a resumable upload, whose id is the content of a part.
func (p *formReader) takeUpload(ctx context.Context, upload jobs.Upload, part io.Reader) error {
	store, ok := p.store.(InputStore)
	if !ok {
		return httperror.BadRequest("this URL does not accept resumable uploads")
	}
	id, err := io.ReadAll(io.LimitReader(part, 100))
	if err != nil {
		return err
	}
	taken, err := store.Take(ctx, strings.TrimSpace(string(id)))
	if err != nil {
		refusal := httperror.Classify(err)
		if refusal.Status >= http.StatusInternalServerError {
			return fmt.Errorf("%w: %w", errStore, err)
		}
		return httperror.BadRequest("the file " + shorten(upload.FileName) + ": " + refusal.Message)
	}
	upload.FileName, upload.Content = cmp.Or(upload.FileName, taken.FileName), taken.Content
	upload.ContentType = taken.ContentType
	p.form.Files = append(p.form.Files, upload)
	return nil
}

// storeFolder stores the files of a folder that was sent as a tar file.
func (p *formReader) storeFolder(ctx context.Context, upload jobs.Upload, source *errorRecorder) error {
	store, ok := p.store.(FolderStore)
	if !ok {
		return httperror.BadRequest("this URL does not accept folders")
	}
	upload.FileName = cmp.Or(upload.FileName, upload.Name)
	about, total := "the folder "+shorten(upload.FileName), p.limits.File*int64(p.limits.Files-len(p.form.Files))
	list, err := store.PutFolder(ctx, upload.FileName, source, p.limits.File, total)
	switch {
	case source.err != nil:
		return source.err
	case errors.Is(err, content.ErrTooLarge):
		return httperror.TooLarge(fmt.Sprintf("%s is too large: %v; the limit is %s per file and %s in total",
			about, err, config.Size(p.limits.File), config.Size(total)))
	case errors.Is(err, filelist.ErrTooMany):
		return httperror.TooLarge(fmt.Sprintf("%s has %v", about, err))
	case errors.Is(err, filelist.ErrBadTar), errors.Is(err, filelist.ErrBadPath):
		return httperror.BadRequest(fmt.Sprintf("%s: %v", about, err))
	case err != nil:
		return fmt.Errorf("%w: %w", errStore, err)
	}
	if _, err := io.CopyN(io.Discard, source, maxTarPadding); err == nil {
		return httperror.BadRequest(about + ": there is extra data after the end of the tar file")
	}
	upload.Folder, upload.ContentType = list, ""
	upload.Content = content.File{SHA256: list.Hash(), Size: list.Size()}
	p.form.Files = append(p.form.Files, upload)
	return nil
}

// maxTarPadding is more than tar programs add after the end mark.
const maxTarPadding = 1 << 20

// errorRecorder keeps the error of a reader. It shows whether storing a file failed because of the client or of the
// disk.
type errorRecorder struct {
	r   io.Reader
	err error
}

func (f *errorRecorder) Read(b []byte) (int, error) {
	n, err := f.r.Read(b)
	if err != nil && err != io.EOF {
		f.err = err
	}
	return n, err
}
