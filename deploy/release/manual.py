"""Copies the manual out of the repository, so that each of its links still leads somewhere.

    manual.py files DIR REF    writes the manual that the archives and packages contain
    manual.py site DIR REF     writes the sources of the documentation site, with DIR/mkdocs.yml

A link to a file that is not copied, such as Go source, becomes a link to that file on GitHub at the
commit or tag REF. A link to a file that does not exist is an error. Run it in the repository's root.
"""

import json
import posixpath
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

REPOSITORY = "https://github.com/lp2pnode/lp2pnode"
INDEX = "docs/README.md"
# The page that only those who upgrade need. The site has it, but neither the index nor the navigation lists it.
UNLISTED = "docs/earlier-commits.md"
# The files that come with the manual, as Git pathspecs.
SHIPPED = [":(glob)*.md", "LICENSE", "docs/*.md", "docs/images", "examples/record.*", "examples/miner.py",
           "deploy/*.service", "deploy/*.timer", "deploy/lp2pnode-backup",
           "deploy/monitoring"]

CODE = r"^ *(?P<fence>```+)(?s:.*?)^ *(?P=fence)|(?P<ticks>`+)[^\n]+?(?P=ticks)"
# It matches code too, so that what looks like a link in an example is left alone.
LINK = re.compile(CODE + r"|\]\((?P<path>[^\s()#:]+)(?P<anchor>#[^\s()]*)?\)", re.MULTILINE)


def shipped_files() -> list[str]:
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", *SHIPPED])
    return sorted(path for path in listed.decode().split("\0") if Path(path).is_file())


def place_on_site(path: str) -> str:
    """Returns where a file of the repository is among the sources of the site."""
    if path.startswith("docs/"):
        return path.removeprefix("docs/")
    # A browser shows a text file, but would only offer to save a unit or a script.
    return "project/" + path + ("" if path.endswith(".md") else ".txt")


def resolve(page: str, link: str) -> str:
    """Returns the path in the repository to which a link of a page leads."""
    target = posixpath.normpath(posixpath.join(posixpath.dirname(page), link))
    if not Path(target).exists():
        sys.exit(f"{page} links to {link}, which does not exist")
    return INDEX if target == "docs" else target


def relink(page: str, places: dict[str, str], ref: str) -> str:
    """Returns the text of a page with the links that are right once all files are in their places."""

    def replace(match: re.Match[str]) -> str:
        if match["path"] is None:
            return match[0]
        target = resolve(page, match["path"])
        if target in places:
            link = posixpath.relpath(places[target], posixpath.dirname(places[page]) or ".")
        else:
            link = f"{REPOSITORY}/{'tree' if Path(target).is_dir() else 'blob'}/{ref}/{target}"
        return f"]({link}{match['anchor'] or ''})"

    return LINK.sub(replace, Path(page).read_text(encoding="utf-8"))


def unescape_table_code(text: str) -> str:
    """Removes the backslash that GitHub needs before a | in code in a table, and that MkDocs would show."""

    def in_row(row: re.Match[str]) -> str:
        return re.sub(r"`[^`]+`", lambda code: code[0].replace("\\|", "|"), row[0])

    return re.sub(r"(?m)^\|.*", in_row, text)


def copy(places: dict[str, str], to: Path, ref: str) -> None:
    for path, place in places.items():
        (to / place).parent.mkdir(parents=True, exist_ok=True)
        if path.endswith(".md"):
            (to / place).write_text(relink(path, places, ref), encoding="utf-8")
        else:
            shutil.copyfile(path, to / place)


def navigation(places: dict[str, str]) -> list[dict[str, Any]]:
    """Returns a section for each heading of the index, with the pages that are first linked below it.

    A row of a table or an item of a list counts before a link in a sentence.
    """
    sections: dict[str, list[dict[str, str]]] = {}
    listed = {INDEX, UNLISTED}
    parts = re.split(r"(?m)^##+ +(.+)$", Path(INDEX).read_text(encoding="utf-8"))
    for start in (r"^(?:\||[-*]|\d+\.) *\**", ""):
        for heading, text in zip(parts[1::2], parts[2::2]):
            pages = sections.setdefault(heading, [])
            for title, link in re.findall(start + r"\[([^]]+)\]\(([^\s()#:]+\.md)[#)]", text, re.MULTILINE):
                page = resolve(INDEX, link)
                if page.startswith("docs/") and page not in listed:
                    listed.add(page)
                    pages.append({title.replace("`", ""): places[page]})
    for page in places:
        if page.startswith("docs/") and page.endswith(".md") and page not in listed:
            sys.exit(f"{INDEX} does not link to {page} below a heading, so the site's navigation would lack it")
    sections.setdefault("Project", []).extend(
        {"Overview" if page == "README.md" else page.removesuffix(".md").capitalize(): places[page]}
        for page in sorted(places, key=lambda page: page != "README.md") if re.fullmatch(r"[^/]+\.md", page)
    )
    return [{"Contents": places[INDEX]}, *({heading: pages} for heading, pages in sections.items() if pages)]


def write_site(to: Path, ref: str) -> None:
    places = {path: place_on_site(path) for path in shipped_files()}
    copy(places, to / "docs", ref)
    for page in (to / "docs").rglob("*.md"):
        page.write_text(unescape_table_code(page.read_text(encoding="utf-8")), encoding="utf-8")
    shutil.copyfile(Path(__file__).with_name("site.css"), to / "docs/site.css")
    settings = Path(__file__).with_name("mkdocs.yml").read_text(encoding="utf-8")
    (to / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(navigation(places))}\n", encoding="utf-8")


def main() -> None:
    match sys.argv[1:]:
        case ["files", to, ref]:
            copy({path: path for path in shipped_files()}, Path(to), ref)
        case ["site", to, ref]:
            write_site(Path(to), ref)
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
