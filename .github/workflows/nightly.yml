# Runs ci.yml every night. The schedule has a file of its own, because GitHub disables a scheduled
# workflow after 60 days without activity, and that must not end the checks and the releases too.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: write # GitHub wants this for the job "release", although that runs only for a tag.
