# The documentation site. manual.py appends the navigation, which it derives from docs/README.md.
# The site loads nothing from other servers. That rules out web fonts, and also repo_url, with
# which the theme would ask GitHub for the number of stars.
site_name: lp2pnode
site_description: The manual of lp2pnode, a node of a shared, tamper-evident ledger
copyright: !ENV [SITE_FOOTER, lp2pnode]
use_directory_urls: false # the pages then also open from a disk
theme:
  name: material
  font: false
  features: [navigation.sections, navigation.top, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}
extra_css: [site.css]
plugins: [search]
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # Headings get the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
