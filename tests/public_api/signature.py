"""Prints the types of rustdoc's JSON output as Rust code that another crate can compile."""

from dataclasses import dataclass, replace
from typing import Any

Json = dict[str, Any]

# Public paths of foreign items that are defined in a private module.
REEXPORTS = {
    "BTreeMap": "std::collections",
    "BTreeSet": "std::collections",
    "HashMap": "std::collections",
    "HashSet": "std::collections",
    "VecDeque": "std::collections",
    "DeserializeOwned": "serde::de",
    "CancellationToken": "tokio_util::sync",
}
# Crates that export everything from their root, with the name that users know them by.
FLAT_CRATES = {name: name for name in ("bytes", "http", "prometheus", "reqwest", "serde_json", "url")}
FLAT_CRATES |= {"clap_builder": "clap", "serde_core": "serde"}


class UnknownItem(Exception):
    """A signature names an item that has no public path."""


def foreign_path(path: list[str]) -> str | None:
    """Returns the public path of a dependency's item, for the crates that the check links."""
    crate, name = path[0], path[-1]
    if name in REEXPORTS:
        return f"{REEXPORTS[name]}::{name}"
    if crate in ("std", "core", "alloc"):
        depth = 3 if path[1:3] in (["sync", "atomic"], ["sync", "mpsc"]) else 2
        return "::".join(["std", *path[1:depth], name])
    if crate in FLAT_CRATES:
        return f"{FLAT_CRATES[crate]}::{name}"
    if crate in ("anyhow", "bytestring", "schemars"):
        return "::".join(path)
    return None


@dataclass(frozen=True)
class Printer:
    """Prints the signatures of one crate. `public` maps definitions to their public paths."""

    crate: Json
    public: dict[tuple[str, ...], str]
    self_type: str = "Self"
    infers_opaque: bool = False

    def with_self(self, self_type: str) -> Printer:
        return replace(self, self_type=self_type)

    def item(self, item_id: int) -> Json:
        item: Json = self.crate["index"][str(item_id)]
        return item

    def inferred(self, type_: Json | None) -> str:
        """Prints a type for a `let`, with `_` for `impl Trait` and for types without a path."""
        return replace(self, infers_opaque=True).type(type_)

    def path(self, path: Json) -> str:
        defined = self.crate["paths"].get(str(path["id"]), {"path": ["hermod"]})["path"]
        is_own = defined[0].startswith("hermod")
        public = self.public.get(tuple(defined)) if is_own else foreign_path(defined)
        if public is None:
            if self.infers_opaque:
                return "_"
            raise UnknownItem(path["path"])
        return public + self.arguments(path["args"])

    def arguments(self, args: Json | None) -> str:
        if not args:
            return ""
        if function := args.get("parenthesized"):
            inputs = ", ".join(map(self.type, function["inputs"]))
            return f"({inputs}) -> {self.type(function['output'])}"
        angled = args["angle_bracketed"]
        parts = [
            arg.get("lifetime") or (self.type(arg["type"]) if "type" in arg else arg["const"]["expr"])
            for arg in angled["args"]
        ]
        for constraint in angled["constraints"]:
            equal = self.type(constraint["binding"]["equality"]["type"])
            parts.append(f"{constraint['name']} = {equal}")
        return f"<{', '.join(parts)}>" if parts else ""

    def trait(self, bound: Json) -> str:
        lifetimes = ", ".join(param["name"] for param in bound["generic_params"])
        maybe = "?" if bound.get("modifier") == "maybe" else ""
        return (f"for<{lifetimes}> " if lifetimes else "") + maybe + self.path(bound["trait"])

    def bounds(self, bounds: list[Json]) -> str:
        named = [bound for bound in bounds if "use" not in bound]
        return " + ".join(b.get("outlives") or self.trait(b["trait_bound"]) for b in named)

    def type(self, type_: Json | None) -> str:
        if type_ is None:
            return "()"
        kind, inner = next(iter(type_.items()))
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.self_type if inner == "Self" else inner
            case "primitive":
                return "!" if inner == "never" else inner
            case "borrowed_ref":
                mutable = "mut " * inner["is_mutable"]
                return f"&{inner['lifetime'] or ''} {mutable}({self.type(inner['type'])})"
            case "tuple":
                return f"({''.join(self.type(part) + ', ' for part in inner)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "impl_trait":
                return "_" if self.infers_opaque else f"impl {self.bounds(inner)}"
            case "dyn_trait":
                lifetime = [inner["lifetime"]] if inner["lifetime"] else []
                return "dyn " + " + ".join([*map(self.trait, inner["traits"]), *lifetime])
            case "qualified_path":
                own = self.type(inner["self_type"])
                return f"<{own} as {self.path(inner['trait'])}>::{inner['name']}"
            case "function_pointer":
                inputs = ", ".join(self.type(part) for _, part in inner["sig"]["inputs"])
                return f"fn({inputs}) -> {self.type(inner['sig']['output'])}"
        raise ValueError(f"unsupported kind of type: {kind}")

    def generics(self, *lists: Json) -> tuple[str, str]:
        """Returns the parameter list and the `where` clause of one or more sets of generics."""
        lifetimes, others, clauses = [], [], []
        for generics in lists:
            for param in generics["params"]:
                name, (kind, inner) = param["name"], next(iter(param["kind"].items()))
                if kind == "lifetime":
                    lifetimes.append(name)
                elif kind == "const":
                    others.append(f"const {name}: {self.type(inner['type'])}")
                elif not inner["is_synthetic"]:
                    others.append(f"{name}: {self.bounds(inner['bounds'])}")
            for predicate in generics["where_predicates"]:
                if bound := predicate.get("bound_predicate"):
                    clauses.append(f"{self.type(bound['type'])}: {self.bounds(bound['bounds'])}")
                elif bound := predicate.get("lifetime_predicate"):
                    clauses.append(f"{bound['lifetime']}: {' + '.join(bound['outlives'])}")
        params = ", ".join(lifetimes + others)
        return f"<{params}>" if params else "", f" where {', '.join(clauses)}" if clauses else ""

    def method(self, name: str, function: Json) -> str:
        """Prints the signature of a trait method."""
        params, clause = self.generics(function["generics"])
        inputs = ", ".join(
            f"{'self' if input_name == 'self' else '_'}: {self.type(type_)}"
            for input_name, type_ in function["sig"]["inputs"]
        )
        prefix = "async " * function["header"]["is_async"]
        return f"{prefix}fn {name}{params}({inputs}) -> {self.type(function['sig']['output'])}{clause}"
