# shellcheck shell=sh
# The files in the arguments. For a folder, those in it that OpenBao and Vault read.
# One more than MAX_FILES of report.rs shows that there are too many.
for path; do
    as_service find -L "$path" -maxdepth 1 ! -type d \
        \( -path "$path" -o -name '*.hcl' -o -name '*.json' \) ! -name '.#*' 2>/dev/null || echo "$path"
done | head -n 33 | while IFS= read -r file; do
    if as_service test -f "$file" && as_service test -r "$file"; then
        report_value file "$file"
        as_service cat "$file" </dev/null | report content
    else
        report_value unreadable "$file"
    fi
done
