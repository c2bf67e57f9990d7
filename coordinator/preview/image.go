package preview

import (
	"fmt"
	"image"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"
	"net/http"

	"consort/shared/table"
	"consort/shared/usertext"
	"golang.org/x/image/webp"
)

// maxPixels limits the images that browsers show: a small file can become gigabytes in their memory.
const maxPixels = 100e6

const svgType = "image/svg+xml"

// imageSizes read the size of an image from its header.
var imageSizes = map[string]func(io.Reader) (image.Config, error){
	"image/png": png.DecodeConfig, "image/jpeg": jpeg.DecodeConfig, "image/gif": gif.DecodeConfig,
	"image/webp": webp.DecodeConfig,
}

// imageType returns the media type of an image that browsers show, or "".
func imageType(head []byte) string {
	if table.RootElement(usertext.Decode(head)) == "svg" {
		return svgType
	}
	if t := http.DetectContentType(head); imageSizes[t] != nil {
		return t
	}
	return ""
}

func previewImage(in *input, head []byte) *Preview {
	mediaType := imageType(head)
	if mediaType == svgType {
		return previewSVG(in)
	}
	size, err := imageSizes[mediaType](io.NewSectionReader(in, 0, in.file.Size))
	if err != nil {
		return &Preview{Note: noteOf(err)}
	}
	if float64(size.Width)*float64(size.Height) > maxPixels {
		return &Preview{Note: fmt.Sprintf("The image is too large for a preview: %d × %d pixels.", size.Width, size.Height)}
	}
	return &Preview{Image: mediaType}
}

func previewSVG(in *input) *Preview {
	if isCostlySVG(in) {
		return &Preview{Image: svgType, Costly: true, Note: "A browser may take a very long time to draw this image."}
	}
	return &Preview{Image: svgType}
}
