# A GitHub Actions workflow that grades notebooks: of a learner's fork, or of a class in one repository.
#
# Copy it to `.github/workflows/grade.yml`. Notebooks lie below `submissions/`, in a fork as
# `submissions/05_hands_on_psql.ipynb`, in a class as `submissions/NAME/05_hands_on_psql.ipynb`.
#
# The course that grades is named below, or by the repository variables COURSE_REPOSITORY (OWNER/NAME) and COURSE_REF, so
# that a submission cannot change its own checks. Without either, this repository's default branch is taken, but neither
# a fork's, nor for a pull request from a fork: GitHub passes no variables to those, so write the name into this file.
# Points that count are those of a repository that the learner cannot write to.
#
# The job fails if a notebook is below the pass mark: half of its lesson's core points, unless you set PASS_MARK below or
# as a repository variable. It takes a share (80%), points (5), or 0 for no pass mark.
#
# The runner has Docker: each submission runs in a container of its own, without a network other than its region.
name: grade

on:
  push:
    paths: ["submissions/**"]
  pull_request:
    paths: ["submissions/**"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  grade:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      COURSE_REPOSITORY: ${{ vars.COURSE_REPOSITORY }} # or OWNER/NAME
      COURSE_REF: ${{ vars.COURSE_REF }} # or a branch, tag or commit
      PASS_MARK: ${{ vars.PASS_MARK }} # or a share of the core points, as 80%
    steps:
      - name: Refuse a learner's own checks
        if: github.event.repository.fork && env.COURSE_REPOSITORY == ''
        run: |
          echo "::error::Set the repository variable COURSE_REPOSITORY to the course, as OWNER/NAME."
          exit 1
      - name: Refuse to guess the course for a fork
        if: github.event.pull_request.head.repo.fork && env.COURSE_REPOSITORY == ''
        run: |
          echo "::error::GitHub passes no repository variables to a pull request from a fork." \
            "Write the course, as OWNER/NAME, into grade.yml itself: COURSE_REPOSITORY, below env."
          exit 1
      - name: Take the submissions
        uses: actions/checkout@v7
        with:
          path: handed-in
          persist-credentials: false
      - name: Take the course
        uses: actions/checkout@v7
        with:
          repository: ${{ env.COURSE_REPOSITORY || github.repository }}
          ref: ${{ env.COURSE_REF || github.event.repository.default_branch }}
          path: course
          persist-credentials: false
      - name: Take uv
        uses: astral-sh/setup-uv@v8.1.0
      - name: Install
        working-directory: course
        run: uv sync --no-dev --compile-bytecode
      - name: Grade
        working-directory: course
        run: uv run --no-sync aurora-lab grade --need "${PASS_MARK:-50%}" --report ../grades ../handed-in/submissions
      - name: Show the grades
        if: always()
        run: cat grades/grades.md >> "$GITHUB_STEP_SUMMARY"
      - name: Keep the grades
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: grades
          path: grades
