"""Prints heat-flags.json: what a change of each property of each of Heat's resource types does. Needs the package openstack-heat."""
import json
from importlib.metadata import version

from heat.common import config  # noqa: F401 (registers the options that resource plugins read)
from heat.engine import properties, resources

resources.initialise()
types = {}
for name, info in sorted(resources.global_env().registry._registry.items()):
    plugin = getattr(info, 'value', None)
    if not isinstance(plugin, type):
        continue
    flags = {}
    for key, given in sorted(plugin.properties_schema.items()):
        schema = properties.Schema.from_legacy(given)
        allowed = schema.update_allowed or key in plugin.update_allowed_properties
        flag = 'immutable' if schema.immutable else 'update_allowed' if allowed else 'replace'
        flags.setdefault(flag, []).append(key)
    types[name] = flags
print(json.dumps({'source': f"openstack-heat {version('openstack-heat')} from PyPI", 'types': types}))
