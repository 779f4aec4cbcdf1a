# Tests every push and pull request. It passes actionlint, but has not run on GitHub yet.
name: test
on: [push, pull_request]
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.ref != 'refs/heads/main' }}
jobs:
  test:
    uses: ./.github/workflows/make.yml
    with:
      target: test
  test-slow:
    uses: ./.github/workflows/make.yml
    with:
      target: test-slow
