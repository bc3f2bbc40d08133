"""The real `openstack` command line in one process: reads each command's arguments as a JSON line, and writes its output as one.

Starting the client costs seconds of CPU, so a test that runs hundreds of commands starts it once. Everything else is as on a
terminal: the client's own parser, its exit code, its two outputs, and somebody who types the same password whenever one is asked for.
A group of commands instead of words (`{"group": NAME}`) asks which commands it has, and which options each of them documents.
"""
import argparse
import getpass
import io
import json
import logging
import sys

from openstackclient import shell

# Output format options, which every command has.
PRINTING = {
    *('-h', '-f', '-c', '--noindent', '--max-width', '--fit-width', '--print-empty'),
    *('--quote', '--sort-column', '--sort-ascending', '--sort-descending', '--format-config-file'),
}


def is_printing(action):
    # Lists of objects have a `--prefix` of their own.
    return PRINTING.intersection(action.option_strings) or (
        '--prefix' in action.option_strings and action.metavar is None
    )


TYPED = 'typed-password'


class Terminal(io.StringIO):
    """No command reads from a pipe."""

    def isatty(self):
        return True


class Session(shell.OpenStackShell):
    def interact(self):
        out, errors = sys.stdout, io.StringIO()
        sys.stderr = errors
        console = logging.StreamHandler(errors)
        console.setLevel(logging.WARNING)
        logging.getLogger('').addHandler(console)
        self.interactive_mode = False
        self.stderr = errors
        questions, sys.stdin = sys.stdin, Terminal()
        self.stdin = sys.stdin
        getpass.getpass = lambda *_: TYPED
        for line in questions:
            asked = json.loads(line)
            self.stdout = sys.stdout = io.StringIO()
            errors.seek(0)
            errors.truncate()
            if isinstance(asked, dict):
                answer = self.commands_of(asked['group'])
            else:
                code = self.code_of(asked)
                answer = {'code': code, 'stdout': self.stdout.getvalue()}
                answer['stderr'] = errors.getvalue()
            out.write(json.dumps(answer) + '\n')
            out.flush()
        return 0

    def code_of(self, words):
        try:
            code = self.run_subcommand(words) or 0
        except SystemExit as ended:
            code = ended.code or 0
        except Exception as error:
            # What `main` would print as a traceback.
            sys.stderr.write(f'{type(error).__name__}: {error}\n')
            return 1
        if isinstance(code, int):
            return code
        # As the interpreter handles an exit with a value that is not a number.
        sys.stderr.write(f'{code}\n')
        return 1

    def commands_of(self, group):
        commands = {}
        for name in self.command_manager.get_command_names(group):
            factory, _, _ = self.command_manager.find_command(name.split())
            actions = factory(self, self.options).get_parser(name)._actions
            commands[name] = [
                action.option_strings
                for action in actions
                if action.option_strings
                and action.help != argparse.SUPPRESS
                and not is_printing(action)
            ]
        return commands


sys.exit(Session().run(sys.argv[1:]))
