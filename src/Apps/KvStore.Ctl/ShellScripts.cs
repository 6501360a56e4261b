namespace KvStore.Ctl;

/// <summary>
/// The scripts that complete kvctl's commands and flags in a shell. They call the program that was typed
/// (<see cref="Completer"/>), or kvctl if that word is an alias. An alias is never run, because it may contain a
/// command such as `del`.
/// </summary>
internal static class ShellScripts
{
    public const string Bash = """
        # bash completion for kvctl
        _kvctl() {
            local line lines word rest=${COMP_LINE-} IFS=$'\n' program=${COMP_WORDS[0]/#\~/~}
            local -a words=()
            type -P -- "$program" >/dev/null || program=kvctl
            # bash splits words at characters such as : and =. Join the parts that have no space between them.
            for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
                if [[ ${#words[@]} -gt 0 && -n $word && $rest == "$word"* ]]; then
                    words[${#words[@]}-1]+=$word
                else
                    words+=("$word")
                fi
                rest=${rest#*"$word"}
            done
            COMPREPLY=()
            # The program fails if the word cannot be a file.
            lines=$(command "$program" __complete "${words[@]:1}" 2>/dev/null) || compopt +o default 2>/dev/null || true
            for line in $lines; do
                line=${line%%$'\t'*}
                # In --flag=value, bash replaces only the value.
                [[ $word == "${words[${#words[@]}-1]}" ]] || line=${line#*=}
                COMPREPLY+=("$line")
            done
        }
        complete -o default -F _kvctl kvctl

        """;

    public const string Zsh = """
        #compdef kvctl
        # zsh completion for kvctl
        _kvctl() {
            local line lines files=1 program=${words[1]/#\~/$HOME}
            local -a candidates
            whence -p -- "$program" >/dev/null || program=kvctl
            # The program fails if the word cannot be a file.
            lines=$(command "$program" __complete "${(@)words[2,CURRENT]}" 2>/dev/null) || files=0
            for line in "${(@f)lines}"; do
                [[ -n "$line" ]] || continue
                candidates+=("${${line%%$'\t'*}//:/\\:}:${line#*$'\t'}")
            done
            if (( ${#candidates} )); then
                _describe kvctl candidates
            elif (( files )); then
                _files
            fi
        }
        if [[ "${funcstack[1]}" = "_kvctl" ]]; then
            _kvctl "$@"
        else
            compdef _kvctl kvctl
        fi

        """;

    public const string Fish = """
        # fish completion for kvctl
        function __kvctl_complete
            set -l words (commandline -opc)
            set -l program (string replace -r '^~' ~ -- $words[1])
            command -q -- $program; or set program kvctl
            set -e words[1]
            set -l current (commandline -ct)
            command $program __complete $words "$current" 2>/dev/null
        end
        complete -c kvctl -a '(__kvctl_complete)'
        # The program fails if the word cannot be a file.
        complete -c kvctl -f -n 'not __kvctl_complete >/dev/null'

        """;

    public const string PowerShell = """
        # PowerShell completion for kvctl
        Register-ArgumentCompleter -Native -CommandName kvctl -ScriptBlock {
            param($wordToComplete, $commandAst, $cursorPosition)
            $words = @($commandAst.CommandElements | Select-Object -Skip 1 | ForEach-Object { $_.ToString() })
            if ($wordToComplete -eq '') { $words += '' }
            kvctl __complete @words 2>$null | ForEach-Object {
                $candidate, $description = $_ -split "`t", 2
                if (-not $description) { $description = $candidate }
                [System.Management.Automation.CompletionResult]::new($candidate, $candidate, 'ParameterValue', $description)
            }
        }

        """;
}
