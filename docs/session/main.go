// Command session types commands in a terminal and prints a picture of it, for the README. It
// needs lp2pnode, script(1), free ports, and some minutes:
//
//	go run ./docs/session > docs/images/session.svg
package main

import (
	"bufio"
	"fmt"
	"html"
	"log"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

const columns, charWidth, lineHeight = 100, 8.43, 19

const eraseLine = "\x1b[K"

// terminal returns a command on a terminal of its own.
func terminal(typed string) *exec.Cmd {
	return exec.Command("script", "-qec", fmt.Sprintf("stty cols %d; exec %s", columns, typed), "/dev/null")
}

// read returns the output of cmd up to the line that has the text last, or whole without one.
func read(cmd *exec.Cmd, last string) (lines []string) {
	out, err := cmd.StdoutPipe()
	check(err)
	check(cmd.Start())
	for scanner := bufio.NewScanner(out); scanner.Scan(); {
		line := strings.TrimRight(scanner.Text(), "\r")
		if _, after, found := strings.CutLast(line, eraseLine); found {
			line = after
		}
		for len(line) > columns && !strings.Contains(line, "\x1b") {
			lines, line = append(lines, line[:columns]), line[columns:]
		}
		lines = append(lines, line)
		if last != "" && strings.Contains(scanner.Text(), last) {
			return lines
		}
	}
	check(cmd.Wait())
	return lines
}

func main() {
	dir, err := os.MkdirTemp("", "session")
	check(err)
	defer os.RemoveAll(dir)
	check(os.Chdir(dir))
	check(os.WriteFile("report.pdf", []byte("a report"), 0o600))
	check(os.Setenv("HOME", dir))
	check(exec.Command("lp2pnode", "key", "new", "--no-passphrase").Run())

	node := terminal("lp2pnode --name desk-7")
	screen := append([]string{"$ lp2pnode --name desk-7"}, read(node, "mined block 3")...)
	defer node.Process.Kill()
	for _, typed := range []string{
		"lp2pnode record report.pdf --receipt report.json",
		"lp2pnode verify report.json --file report.pdf",
	} {
		screen = append(append(screen, "", "$ "+typed), read(terminal(typed), "")...)
	}
	for i, line := range screen {
		screen[i] = strings.ReplaceAll(line, dir, "~")
	}
	draw(screen)
}

var colour = regexp.MustCompile("\x1b\\[(\\d+)m([^\x1b]*)\x1b\\[0m")

// draw prints an SVG image in which the lines appear one after the other.
func draw(lines []string) {
	fmt.Printf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %.0f %d" font-family="ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace" font-size="14" fill="#e8e8e3">
<style>text{white-space:pre;animation:hidden linear}.typed{font-weight:bold}.c2{fill:#9a9a92}.c32{fill:#7fd1a0}@keyframes hidden{from,to{opacity:0}}</style>
<rect width="100%%" height="100%%" rx="10" fill="#1d2422"/>
`, columns*charWidth+40, len(lines)*lineHeight+30)
	for i, line := range lines {
		class := ""
		if strings.HasPrefix(line, "$ ") {
			class = ` class="typed"`
		}
		text := colour.ReplaceAllString(html.EscapeString(line), `<tspan class="c$1">$2</tspan>`)
		fmt.Printf("<text%s x=\"20\" y=\"%d\" style=\"animation-duration:%.1fs\">%s</text>\n", class, 30+i*lineHeight, float64(i)*0.3, text)
	}
	fmt.Println("</svg>")
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
