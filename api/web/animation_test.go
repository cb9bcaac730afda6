package web_test

import (
	"bytes"
	"cmp"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/png"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// frameTime is the time between two frames of an animation.
const frameTime = 400 * time.Millisecond

// TestAnimation films a lab that is split and joined. It saves page-lab.gif, which the README shows, in
// the directory LP2P_SCREENS.
func TestAnimation(t *testing.T) {
	dir := os.Getenv("LP2P_SCREENS")
	if dir == "" {
		t.Skip("LP2P_SCREENS names no directory for the animation")
	}
	b := openTab(t, 1180, 690)
	url := startLab(t, 6, 4*time.Second)
	b.open(url + "/#/lab")
	b.await(`document.querySelectorAll(".blocks li").length > 6`)
	eval[bool](b, `(document.querySelectorAll("body > :not(main), h1").forEach((e) => { e.hidden = true; }), true)`)
	var frames []image.Image
	// film waits for new blocks, so that the animation is the same on a slow machine. It takes two pictures of each: while
	// it moves into its place, and when it is there.
	film := func(blocks int) {
		for range blocks {
			b.await(`window.filmed !== (window.filmed = document.querySelector(".blocks").textContent)`)
			for range 2 {
				raw, err := run(b, chromedp.CaptureScreenshot())
				if err != nil {
					t.Fatal(err)
				}
				frame, err := png.Decode(bytes.NewReader(raw))
				if err != nil {
					t.Fatal(err)
				}
				frames = append(frames, frame)
				b.await(`document.getAnimations().length === 0`)
			}
		}
	}
	press := func(action string) { b.do(chromedp.Focus(chromedp.CSS("#do-"+action)), chromedp.KeyEvent(kb.Enter)) }
	film(3)
	press("split")
	film(10)
	press("join")
	film(6)
	var out bytes.Buffer
	if err := gif.EncodeAll(&out, animate(frames)); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "page-lab.gif"), out.Bytes())
	t.Logf("%d frames, %d bytes", len(frames), out.Len())
}

// animate returns an animation with the most frequent colours. Each frame has only what changed.
func animate(frames []image.Image) *gif.GIF {
	count := map[color.RGBA]int{}
	for _, f := range frames {
		for y := f.Bounds().Min.Y; y < f.Bounds().Max.Y; y += 2 {
			for x := f.Bounds().Min.X; x < f.Bounds().Max.X; x++ {
				count[color.RGBAModel.Convert(f.At(x, y)).(color.RGBA)]++
			}
		}
	}
	colours := make([]color.RGBA, 0, len(count))
	for c := range count {
		colours = append(colours, c)
	}
	slices.SortFunc(colours, func(a, b color.RGBA) int { return cmp.Compare(count[b], count[a]) })
	var palette color.Palette
	for _, c := range colours[:min(len(colours), 256)] {
		palette = append(palette, c)
	}
	nearest := map[color.Color]uint8{}
	out := &gif.GIF{}
	var before *image.Paletted
	for _, f := range frames {
		whole := image.NewPaletted(f.Bounds(), palette)
		changed := image.Rectangle{}
		for y := f.Bounds().Min.Y; y < f.Bounds().Max.Y; y++ {
			for x := f.Bounds().Min.X; x < f.Bounds().Max.X; x++ {
				c := f.At(x, y)
				i, ok := nearest[c]
				if !ok {
					i = uint8(palette.Index(c))
					nearest[c] = i
				}
				whole.SetColorIndex(x, y, i)
				if before == nil || before.ColorIndexAt(x, y) != i {
					changed = changed.Union(image.Rect(x, y, x+1, y+1))
				}
			}
		}
		before = whole
		if changed.Empty() {
			out.Delay[len(out.Delay)-1] += int(frameTime / (10 * time.Millisecond))
			continue
		}
		part := image.NewPaletted(changed, palette)
		draw.Draw(part, changed, whole, changed.Min, draw.Src)
		out.Image = append(out.Image, part)
		out.Delay = append(out.Delay, int(frameTime/(10*time.Millisecond)))
	}
	out.Config = image.Config{Width: frames[0].Bounds().Dx(), Height: frames[0].Bounds().Dy(), ColorModel: palette}
	return out
}
