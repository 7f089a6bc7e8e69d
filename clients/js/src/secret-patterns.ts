// A copy of the Python client's `secret_patterns.json`. Some supported browsers cannot import JSON.
export default {
  "about": "The patterns of the search for secrets, for the command, the dashboard and both clients. docs/dev/SECRETS.md explains each section.",
  "words": ["pass", "pwd", "secret", "token", "key", "credential", "auth", "_pat", "_pw"],
  "minLength": 6,
  "columnValues": {
    "file": 10,
    "rows": 2
  },
  "references": [
    "_(?:file|filename|path|dir|url|uri|endpoint|id|ids|name|type|user|username|sock|hash|digest|sha\\d*|prefix|pattern|regex|re|label|field|header|env|var|chars|format|str)$",
    "(?:^|_)(?:hashed|public|pub|publishable|cache|sort|primary|foreign|partition|row|idempotency|object|inchi|page|next|continuation)_(?:key|token)",
    "(?:^|_)hashed_password"
  ],
  "names": [
    {
      "about": "Names that have no other meaning.",
      "value": "any",
      "name": [
        "(?:passw(?:or)?d|pass_?phrase|(?:^|_)pwd)_?\\d*$",
        "(?:^|_)(?:db|database|smtp|e?mail|ftp|admin|root|user|proxy|mysql|pg|redis)_?(?:pass|pw)$",
        "(?:api|secret|access|account|signing|encryption)_?key$",
        "(?:client|app|api|jwt|consumer|session|webhook)_?secret$",
        "(?:api|auth|access|refresh|bearer|bot)_?token$",
        "^_secret_value$"
      ]
    },
    {
      "about": "Names that also stand for the word of a game, or for a step.",
      "value": "mixed",
      "name": [
        "(?:^|_)secret$",
        "^pass$",
        "(?:^|_)password_(?:prod|production|dev|staging|test)$"
      ]
    },
    {
      "about": "Names that tokenisers, parsers and indexes use too.",
      "value": "random",
      "name": [
        "(?:^|_)(?:token|password|secret|credentials?|auth|authorization|(?:api|secret|access)_?key)(?:_|\\d*$)",
        "[a-z]_(?:key|pat|pass)$"
      ]
    }
  ],
  "values": {
    "any": ["."],
    "mixed": [
      "^[^ ]*(?:[A-Za-z][^ ]*[0-9]|[0-9][^ ]*[A-Za-z])[^ ]*$"
    ],
    "random": [
      "^(?:(?:Bearer|Basic|[Tt]oken) )?[\\w.:+/=~-]*(?:[A-Za-z][0-9]+[A-Za-z]+[0-9]+[A-Za-z]+[0-9]|[0-9][A-Za-z]+[0-9]+[A-Za-z]|[a-z][A-Z]{2,}[a-z]+[A-Z]+[a-z]{1,2}[A-Z]|[a-z]{3}[0-9]{3,}[a-z]{3}|[a-z][A-Z]{2,}[0-9]*[a-z]{1,2}[A-Z0-9]|[a-z]{2}[_-][A-Za-z0-9]{24}|[0-9a-f]{11}[a-f]|[a-f][0-9a-f]{11}|[0-9a-f]{5}[a-f][0-9a-f]{6}|[0-9a-f]{8}-[0-9a-f]{4}-)[\\w.:+/=~-]*$"
    ]
  },
  "placeholders": [
    "^[ ,\\\\]|^[;:.)\\]}+({%-][^0-9]*$|^[)\\]}][,;.:)]|^\\+.*\\+$|^<.*>$|^\\[.*\\]$",
    "^(?:~|\\.\\.?)?/[a-z_.-]+(?:/|$)|^[a-z]:[\\\\/]",
    "^\\$[a-z_{(]+[)}]?$|^\\$[{(]|\\$\\{\\w+[:}]|\\$\\(\\w+[ )]|^(?:[^0-9{]*\\{\\w*\\})+[^0-9]*[0-9]*$|\\{\\{|%\\(\\w+\\)s|^[^0-9]{0,24}%s[^0-9]{0,12}[0-9]*$|\\.\\.\\.|\\*\\*\\*|xxxx|[\\x00-\\x1f\\x7f]",
    "^(?:insert|enter|put|replace)[ _-][^0-9]*$|^(?:my|the|some)[ _-][^0-9]*(?:pass|pw|secret|token|key|value)[^0-9]*$|^your|[ _-]here$|example|placeholder|change_?-?(?:me|it)|redacted|dummy",
    "^(?:[a-z]+[ _.-]|my|new|old|test)?(?:pass|passw(?:or)?[dt]|passphrase|secret|token|key)s?$",
    "^[a-z_. ]*[_. ](?:pass|secret|token|key|pwd)[a-z_. ]*$|^(?:pass|secret|token|key)[a-z]*[_. ][a-z_. ]*$",
    "^(?:string|number|boolean|object|unknown|undefined|optional|required|hidden|default|disabled|enabled|prompt)$",
    "^[a-z]+://|^0x[0-9a-f]{40}$|\\.(?:txt|json|ya?ml|pem|key|env)$",
    "^[^\\x00-\\x7f][^0-9]*$",
    "^[^0-9]*(?:[a-z][.;:?] | \\| )[^0-9]*$|^[^0-9]* [^0-9]*[.:?]$"
  ],
  "identifiers": [
    "^[A-Za-z]*[a-z](?:Pass|Secret|Token|Key|Pwd|Str)[A-Za-z]*$|^(?:[Pp]assword|[Ss]ecret|[Tt]oken)[A-Z][a-z][A-Za-z]*$"
  ],
  "code": {
    "expression": [
      "^[\\w.:!&*$]*(?:\\(.*\\)|\\[.*\\]|<.*>)[?)]*$|^[\\w.]+[(\\[][\\w.]*$|[,;:{(\\[\\\\]$|^[\\w.]+\\)+$",
      "^[&*!`$@][A-Za-z_.`]+\\d?$|^\\$[A-Z_][A-Z0-9_]*$",
      "^(?:(?:[a-z_][a-z0-9_]{0,40}|[A-Z_][A-Z0-9_]{0,40}|[A-Za-z_]{1,40}\\d?)\\??\\.)+(?:[a-z_][a-z0-9_]{0,40}[a-z_]|[A-Z_][A-Z0-9_]{0,40}|[A-Za-z_]{1,40}|(?:[A-Za-z_]*(?:_(?:pass|pwd?|secret|token|key|value)|[a-z](?:Pass|Secret|Token|Key|Value)|_(?:PASS|SECRET|TOKEN|KEY))|pass|secret|token|key|value)(?:word|WORD)?\\d)$"
    ],
    "reference": [
      "^\\$[A-Z_][A-Z0-9_]*(?: |$)|^`|^@[\\w.-]+@$"
    ],
    "yaml": [
      "^\\*[\\w-]+$|^![\\w!]+ |^[{\\[]"
    ],
    "variable": [
      "^(?:[A-Za-z_]*(?:_(?:pass|pwd?|secret|token|key|value)|[a-z](?:Pass|Secret|Token|Key|Value)|_(?:PASS|SECRET|TOKEN|KEY))|pass|secret|token|key|value)(?:word|WORD)?\\d$"
    ]
  },
  "literals": {
    "quoted": "(?:SecretStr\\()?[br]?(?:\"([^\"\\n]+)(?:\"|$)|'([^'\\n]+)(?:'|$))",
    "line": "([^\\s\"'][^\\s]*) *(?: [#;][^\\n]*)?(?:\\n|$)",
    "rest": "([^\\s\"'][^\\n\"']*?) *(?: [#;][^\\n]*)?(?:\\n|$)",
    "block": "([^\\s\"'#-][^\\n:]*)(?:\\n|$)",
    "default": "([^?+}\\n][^}\\n]*)\\}",
    "entry": "([^\\s\"',{}\\[\\]]+) *[,}]",
    "word": "([^\\s\"'&;,`\\x00-\\x1f\\x7f-\\xff]{6,})",
    "element": "([^<\\n]+)</"
  },
  "forms": [
    {
      "about": "PASSWORD = \"…\", password: str = \"…\" and password: '…'",
      "before": "",
      "separator": "(?:: [\\w.\\[\\]| ]+=|:| *(?::=|=>|<-|=))\\s*",
      "literal": "quoted",
      "code": [],
      "value": "any"
    },
    {
      "about": "\"password\": \"…\" and settings[\"password\"] = \"…\"",
      "before": "(?:^|[^? ]) *[\"'][\\w.]*$",
      "separator": "[\"']\\]? *(?:=>|[:=])\\s*",
      "literal": "quoted",
      "code": [],
      "value": "any"
    },
    {
      "about": "getenv(\"PASSWORD\", \"…\") and settings.get(\"password\", \"…\")",
      "before": "(?:get|[Ee]nv)\\([\"']$",
      "separator": "[\"'], *(?:default *= *)?",
      "literal": "quoted",
      "code": [],
      "value": "any"
    },
    {
      "about": "The same in another call, which may also be a list of names",
      "before": "[(\\[][\"']$",
      "separator": "[\"'], *(?:default *= *)?",
      "literal": "quoted",
      "code": [],
      "value": "mixed"
    },
    {
      "about": "process.env.PASSWORD || \"…\" and getenv(\"PASSWORD\") or \"…\"",
      "before": "[.\"']$",
      "separator": "(?:[\"'][)\\]])? *(?:\\|\\||\\?\\?|or) *",
      "literal": "quoted",
      "code": [],
      "value": "any"
    },
    {
      "about": "--password …, also as a list of arguments",
      "before": "--$",
      "separator": "(?:[\"'], *[\"']| )",
      "literal": "word",
      "code": ["expression", "variable"],
      "value": "mixed"
    },
    {
      "about": "A line of an INI, properties or env file",
      "before": "^(?:export |set |ENV | *- )?[\\w.]*$",
      "separator": " *= *",
      "literal": "line",
      "code": ["expression"],
      "value": "any"
    },
    {
      "about": "A line of YAML",
      "before": "^ *(?:- )?[\\w.]*$",
      "separator": ": +",
      "literal": "line",
      "code": ["expression"],
      "value": "any"
    },
    {
      "about": "An indented line, which is more often code",
      "before": "^ +[\\w.]*$",
      "separator": " *= *",
      "literal": "line",
      "code": ["expression", "variable"],
      "value": "mixed"
    },
    {
      "about": "A connection string, a query or an option",
      "before": "",
      "separator": "=",
      "literal": "word",
      "code": ["expression", "variable"],
      "value": "mixed"
    },
    {
      "about": "An element of XML",
      "before": "<$",
      "separator": ">",
      "literal": "element",
      "code": ["reference"],
      "value": "any"
    }
  ],
  "configuration": {
    "files": [
      "\\.(?:ini|cfg|cnf|conf|config|properties|ya?ml|env|txt|sh|bash|zsh)(?:\\.(?:bak|old|orig|dist|local))?$",
      "^\\.env(?:\\.[a-z_-]{3,})+$",
      "^[._][a-z]+rc$|^\\.?(?:env|config|credentials|secrets?|settings|s3cfg|boto|dockerfile)$"
    ],
    "forms": [
      {
        "about": "A value of YAML on the next line",
        "before": "^[ -]*[\\w.-]*$",
        "separator": ": *(?:[>|][+-]? *)?\\n +",
        "literal": "block",
        "code": ["reference", "yaml"],
        "value": "any"
      },
      {
        "about": "The default in ${PASSWORD:-…}",
        "before": "\\$\\{$",
        "separator": ":[-=]?",
        "literal": "default",
        "code": ["reference"],
        "value": "any"
      },
      {
        "about": "A line of YAML, or another line with a colon",
        "before": "^[ #-]*(?:\\w+ )?[\"']?[\\w.-]*$",
        "separator": "[\"']? *: *(?:&[\\w-]+ +)?",
        "literal": "rest",
        "code": ["reference", "yaml"],
        "value": "any"
      },
      {
        "about": "A line of an INI, properties or env file, also in a comment",
        "before": "^[\\w .#;/:@-]*$",
        "separator": " *= *",
        "literal": "line",
        "code": ["reference"],
        "value": "any"
      },
      {
        "about": "A connection string, a query, or a variable before a command",
        "before": "",
        "separator": "=",
        "literal": "word",
        "code": ["reference"],
        "value": "any"
      },
      {
        "about": "A line whose value has spaces",
        "before": "^[\\w .#;/:@-]*$",
        "separator": " *= *",
        "literal": "rest",
        "code": ["reference"],
        "value": "any"
      },
      {
        "about": "An entry between the braces of YAML",
        "before": "[{,] *$",
        "separator": ": +",
        "literal": "entry",
        "code": ["reference", "yaml"],
        "value": "any"
      },
      {
        "about": "A line of a netrc file",
        "before": "^ *(?:machine \\S+ +)?(?:login \\S+ +)?$",
        "separator": " +",
        "literal": "line",
        "code": ["reference"],
        "value": "any"
      }
    ]
  },
  "shapes": [
    {
      "name": "url_password",
      "description": "a URL with a password",
      "word": "://",
      "pattern": "://[^\\s/:@\"'\\\\]*:([^\\s/@\"'\\\\]+)@[\\w\\[]"
    },
    {
      "name": "private_key",
      "description": "a private key",
      "word": "PRIVATE KEY",
      "pattern": "PRIVATE KEY(?: BLOCK)?-----[\\s\"'+,]*(?:[\\w-]+: [^\\n]*\\s+)*([A-Za-z0-9+/]{40})"
    },
    {
      "name": "private_key",
      "description": "a private key",
      "word": "Private-Lines",
      "pattern": "Private-Lines: \\d+\\s+([A-Za-z0-9+/]{20,})"
    }
  ],
  "variables": {
    "secret": [
      "(?:token|secrets?|passw(?:or)?d|passphrase|credentials?|(?:api|access|private)key|mnemonic)(?:[^a-z]|$)|_pwd$"
    ],
    "ambiguous": [
      "(?:^|[^a-z])(?:key|pass|auth|pat)(?:[^a-z]|$)"
    ],
    "reference": [
      "[_.](?:file|path|dir|url|id|name|type|user|username|sock)$|allow_secrets?$"
    ],
    "plain": [
      "^(?:[A-Za-z_]{1,15}|[0-9]{1,15})$"
    ],
    "urlPassword": [
      "://[^/:@\\s]*:([^/@\\s]+)@"
    ]
  }
};
