"""Prints, for each S3 operation named, the elements of its XML document in botocore's service model: {path: may be repeated}."""
import json
import sys

import botocore.session


def paths(shape, at):
    for name, member in getattr(shape, 'members', {}).items():
        facts = member.serialization
        if facts.get('xmlAttribute'):
            continue
        path, repeated = f"{at}/{facts.get('name', name)}", member.type_name == 'list'
        if repeated:
            member = member.member
            if not facts.get('flattened'):
                yield path, False
                path += '/' + member.serialization.get('name', 'member')
        yield path, repeated
        yield from paths(member, path)


def document(operation):
    request = operation.input_shape
    payload = request.members[request.serialization['payload']]
    return dict(paths(payload, payload.serialization['name']))


model = botocore.session.get_session().get_service_model('s3')
json.dump({name: document(model.operation_model(name)) for name in sys.argv[1:]}, sys.stdout)
