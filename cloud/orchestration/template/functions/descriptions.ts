/** Function descriptions for `openstack orchestration template function list`. */

const hot: Readonly<Record<string, string>> = {
  and: 'Returns true if all conditions are true.',
  contains: 'Returns true if a list or string contains a value.',
  digest: 'Returns the hash of a string.',
  equals: 'Returns true if two values are equal.',
  filter: 'Removes the given values from a list.',
  get_attr: 'Returns an attribute of a resource.',
  get_file: 'A function for including a file inline.',
  get_param: 'Returns the value of a parameter.',
  get_resource: 'Returns the reference to a resource, usually its id.',
  if: 'Returns one of two values, depending on a condition.',
  list_concat: 'Concatenates lists.',
  list_concat_unique: 'Concatenates lists and removes duplicates.',
  list_join: 'Joins a list of strings with a delimiter.',
  make_url: 'Builds a URL from its components, and escapes them.',
  map_merge: 'Merges maps; later keys override earlier ones.',
  map_replace: 'Replaces keys and values in a map.',
  not: 'Negates a condition.',
  or: 'Returns true if any condition is true.',
  repeat: 'Builds a list by applying a template to each item of other lists.',
  resource_facade: 'Returns the metadata or a policy of the parent resource of a nested stack.',
  str_replace: 'Replaces placeholders in a string.',
  str_replace_strict: 'Like str_replace, but fails if a placeholder is not in the string.',
  str_replace_vstrict: 'Like str_replace_strict, but also fails if a value is empty.',
  str_split: 'Splits a string at a delimiter.',
  yaql: 'Evaluates a YAQL expression.',
};

const cloudFormation: Readonly<Record<string, string>> = {
  'Fn::And': 'and',
  'Fn::Equals': 'equals',
  'Fn::GetAtt': 'get_attr',
  'Fn::If': 'if',
  'Fn::Join': 'list_join',
  'Fn::Not': 'not',
  'Fn::Or': 'or',
  'Fn::Replace': 'str_replace',
  'Fn::ResourceFacade': 'resource_facade',
  'Fn::Split': 'str_split',
};

const own: Readonly<Record<string, string>> = {
  'Fn::Base64': 'Returns the string unchanged; it is encoded when a service requires that.',
  'Fn::FindInMap': 'Returns a value from the Mappings section.',
  'Fn::GetAZs': 'Returns the names of the availability zones.',
  'Fn::MemberListToMap': 'Converts an AWS member list to a map.',
  'Fn::Select': 'Selects an item of a list by index, or of a map by key.',
  Ref: 'Returns the value of a parameter, or the reference to a resource.',
};

export const describeFunction = (name: string): string =>
  own[name] ?? hot[cloudFormation[name] ?? name] ?? '';
