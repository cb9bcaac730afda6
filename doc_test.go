package lp2pnode_test

import (
	"go/build"
	"os"
	"regexp"
	"testing"
)

func TestPackageCommentPointsToDocumentedPackagesAndToPages(t *testing.T) {
	source, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\[`+module+`/(\S+)\]`).FindAllStringSubmatch(string(source), -1)
	if len(links) == 0 {
		t.Error("doc.go links to no package")
	}
	for _, link := range links {
		if p, err := build.ImportDir(link[1], 0); err != nil || p.Doc == "" {
			t.Errorf("want a package with a comment in %s, got the error %v", link[1], err)
		}
	}
	for _, page := range regexp.MustCompile(`docs/\S+\.md`).FindAllString(string(source), -1) {
		if _, err := os.Stat(page); err != nil {
			t.Error(err)
		}
	}
}
