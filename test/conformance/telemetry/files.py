"""Runs gabbi files and prints each test's outcome as a line of JSON.

    python3 files.py PORT FOLDER FILE…

Before each file the service is asked to forget everything: the files count on lists that are empty.
"""

import json
import math
import os
import re
import sys
import traceback
import unittest
import urllib.request

import yaml
from gabbi import fixture, runner, suitemaker
from gabbi.handlers import core

port, folder, names = int(sys.argv[1]), sys.argv[2], sys.argv[3:]


class ConfigFixture(fixture.GabbiFixture):
    def start_fixture(self):
        request = urllib.request.Request(f'http://127.0.0.1:{port}/forget', method='POST')
        urllib.request.urlopen(request).close()


class NotANumber(yaml.YAMLObject):
    def __eq__(self, other):
        return isinstance(other, float) and math.isnan(other)


yaml.add_constructor('!AssertNAN', lambda loader, node: NotANumber())


def find_text(handler, test, expected, value=None):
    """The files look for pieces of JSON as Python writes it, with spaces."""
    output = test.output
    if test.response_data is not None:
        output = json.dumps(test.response_data, ensure_ascii=False)
    test.assert_in_or_print_output(test.replace_template(expected), output)


core.StringResponseHandler.action = find_text


class Result(unittest.TestResult):
    """Reports each test as soon as it finishes."""

    def __init__(self, name):
        super().__init__()
        self.name = name
        self.told = set()

    def tell(self, test, outcome, why=''):
        # An unexpected success is also reported as a success afterwards.
        if test in self.told:
            return
        self.told.add(test)
        data = getattr(test, 'test_data', {'name': str(test)})
        one = {'name': f'{self.name}: {data["name"]}', 'outcome': outcome, 'why': why}
        print(json.dumps(one), flush=True)

    @staticmethod
    def last_words(error):
        return ''.join(traceback.format_exception_only(*error[:2]))

    def addSuccess(self, test):
        self.tell(test, 'ok')

    def addExpectedFailure(self, test, error):
        self.tell(test, 'ok', self.last_words(error))

    def addUnexpectedSuccess(self, test):
        self.tell(test, 'failed', 'it was meant to fail')

    def addFailure(self, test, error):
        self.tell(test, 'failed', self.last_words(error))

    addError = addFailure

    def addSkip(self, test, reason):
        self.tell(test, 'skipped', reason)


for name in names:
    with open(os.path.join(folder, f'{name}.yaml'), encoding='utf-8') as file:
        text = file.read()
    # The files give only user names, but users here also need a project.
    text = re.sub(r'(\bcreator(?:: "?|=))(foobar|foobaz|jd|pasta)\b', r'\1\2:files', text)
    suite = suitemaker.test_suite_from_dict(
        loader=unittest.defaultTestLoader,
        test_base_name=name,
        suite_dict=yaml.load(text, Loader=yaml.FullLoader),
        test_directory=folder,
        host='127.0.0.1',
        port=port,
        fixture_module=sys.modules[__name__],
        intercept=None,
        handlers=runner.initialize_handlers([]),
    )
    suite.run(Result(name))
