#!/usr/bin/env python3
"""Records the public API of a release as Rust code that only compiles while that API is intact.

`tests/released/make` calls it with the JSON that rustdoc writes for each crate.

The model and the connector families are internal. Only what another crate re-exports from them is
recorded, under that path.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from signature import Json, Printer, UnknownItem

# Traits that only nightly Rust can name, or that a private field changes by accident.
IGNORED_TRAITS = {"Freeze", "StructuralPartialEq", "UnsafeUnpin", "UnwindSafe", "RefUnwindSafe"}
IGNORED_TRAITS |= {"Drop", "Unpin"}
INTERNAL_PREFIXES = ("hermod_connectors_", "hermod_model")


def exports(crate: Json, module: Json, prefix: str) -> Iterator[tuple[str, Any]]:
    """Yields every public path below a module, with the id of its item."""
    for item_id in module["inner"]["module"]["items"]:
        item = crate["index"][str(item_id)]
        use = item["inner"].get("use")
        name, target_id = (use["name"], use["id"]) if use else (item["name"], item_id)
        target = crate["index"].get(str(target_id))
        is_module = target is not None and "module" in target["inner"]
        if use and use["is_glob"]:
            if is_module:
                yield from exports(crate, target, prefix)
        elif name:
            yield f"{prefix}::{name}", target_id
            if is_module:
                yield from exports(crate, target, f"{prefix}::{name}")


def definition(crate: Json, item_id: int, families: dict[str, Json]) -> tuple[Json, int]:
    """Follows a re-export into the internal crate that defines the item."""
    entry = crate["paths"].get(str(item_id))
    if entry is None or entry["path"][0] not in families:
        return crate, item_id
    family = families[entry["path"][0]]
    ids = (key for key, other in family["paths"].items() if other["path"] == entry["path"])
    return family, int(next(ids))


def is_exhaustive(item: Json) -> bool:
    return "non_exhaustive" not in item["attrs"]


def call(printer: Printer, path: str, function: Json, outer: Json | None = None) -> str:
    """Calls a function with arguments of the released types."""
    params, bounds = printer.generics(*([outer] if outer else []), function["generics"])
    inputs = [printer.type(type_) for _, type_ in function["sig"]["inputs"]]
    declared = ", ".join(f"a{n}: {type_}" for n, type_ in enumerate(inputs))
    passed = ", ".join(f"a{n}" for n in range(len(inputs)))
    named = [
        param["name"]
        for param in function["generics"]["params"]
        if "type" in param["kind"] and not param["kind"]["type"]["is_synthetic"]
    ]
    turbofish = f"::<{', '.join(named)}>" if named else ""
    output = printer.inferred(function["sig"]["output"])
    is_async = function["header"]["is_async"]
    body = f"let _: {output} = {path}{turbofish}({passed}){'.await' * is_async};"
    return f"{'async ' * is_async}fn f{params}({declared}){bounds} {{ {body} }}"


def pattern(printer: Printer, path: str, kind: Any, is_closed: bool) -> str:
    """Returns a match arm that binds each public field and checks its type."""
    shape = next(iter(kind.values())) if isinstance(kind, dict) else []
    ids = shape["fields"] if isinstance(shape, dict) else shape
    is_stripped = shape["has_stripped_fields"] if isinstance(shape, dict) else None in ids
    fields = [printer.item(field_id) for field_id in ids if field_id is not None]
    bound = [f"{field['name']}: f{n}" for n, field in enumerate(fields)]
    bound += [] if is_closed and not is_stripped else [".."]
    types = [printer.inferred(field["inner"]["struct_field"]) for field in fields]
    checks = "".join(f" let _: &({type_}) = f{n};" for n, type_ in enumerate(types))
    return f"{path} {{ {', '.join(bound)} }} => {{{checks} }}"


def data_type(printer: Printer, path: str, item: Json) -> Iterator[str]:
    """Matches a struct or enum exhaustively, and uses its methods and trait implementations."""
    kind, inner = next(iter(item["inner"].items()))
    if kind == "struct":
        arms = [pattern(printer, path, inner["kind"], is_exhaustive(item))]
    else:
        variants = [printer.item(variant_id) for variant_id in inner["variants"]]
        arms = [
            pattern(printer, f"{path}::{v['name']}", v["inner"]["variant"]["kind"], is_exhaustive(v))
            for v in variants
        ]
        arms += [] if is_exhaustive(item) and not inner["has_stripped_variants"] else ["_ => {}"]
    params, bounds = printer.generics(inner["generics"])
    names = ", ".join(param["name"] for param in inner["generics"]["params"])
    yield f"fn f{params}(v: &{path}<{names}>){bounds} {{ match v {{ {' '.join(arms)} }} }}"
    for impl_id in inner["impls"]:
        yield from implementation(printer, printer.item(impl_id)["inner"]["impl"])


def implementation(printer: Printer, impl: Json) -> Iterator[str]:
    trait = impl["trait"]
    if impl["blanket_impl"] or impl["is_negative"]:
        return
    if trait and trait["path"].split("::")[-1] in IGNORED_TRAITS:
        return
    try:
        own = printer.type(impl["for"])
        printer = printer.with_self(own)
        if trait and trait["path"].endswith("Deserialize") and len(impl["generics"]["params"]) == 1:
            yield f"fn f() where {own}: serde::de::DeserializeOwned {{}}"
        elif trait and not impl["generics"]["params"]:
            # A `where` clause cannot elide the lifetime in `From<&T>`.
            bound = printer.path(trait).replace("<& ", "<&'static ")
            yield f"fn f() where {own}: {bound} {{}}"
    except UnknownItem:
        # A trait that other crates cannot name is no part of the API.
        return
    for member in [] if trait else map(printer.item, impl["items"]):
        path = f"<{own}>::{member['name']}"
        if "function" in member["inner"]:
            try:
                yield call(printer, path, member["inner"]["function"], impl["generics"])
            except UnknownItem as item:
                print(f"{path}: not recorded, it takes a `{item}`", file=sys.stderr)
        elif not impl["generics"]["params"]:
            yield f"const _: {printer.type(member['inner']['assoc_const']['type'])} = {path};"


def trait_impls(printer: Printer, path: str, trait: Json) -> Iterator[str]:
    """Implements a trait twice: with its required members only, and with all of them."""
    params = "".join(f", {param['name']}" for param in trait["generics"]["params"])
    path = f"{path}<{params[2:]}>"
    for with_provided in (False, True):
        members = []
        for member in map(printer.item, trait["items"]):
            name, (kind, inner) = member["name"], next(iter(member["inner"].items()))
            if kind == "assoc_type":
                members.append(f"type {name} = W::{name};")
            elif kind == "assoc_const" and (with_provided or inner["value"] is None):
                members.append(f"const {name}: {printer.type(inner['type'])} = W::{name};")
            elif kind == "function" and (with_provided or not inner["has_body"]):
                is_future = "impl_trait" in (inner["sig"]["output"] or {})
                body = "async { loop {} }" if is_future else "loop {}"
                members.append(f"{printer.method(name, inner)} {{ {body} }}")
        head = f"impl<W: {path}{params}> {path} for O<W> where Self: {printer.bounds(trait['bounds'])}"
        yield f"struct O<W>(W); {head} {{ {' '.join(members)} }}"
    if trait["is_dyn_compatible"] and not params and not any("type " in m for m in members):
        yield f"fn f(_: &dyn {path}) {{}}"


def checks(printer: Printer, path: str, item: Json) -> Iterator[str]:
    kind, inner = next(iter(item["inner"].items()))
    if kind in ("struct", "enum"):
        yield from data_type(printer, path, item)
    elif kind == "trait":
        yield from list(trait_impls(printer, path, inner))
    elif kind == "function":
        yield call(printer, path, inner)
    elif kind in ("constant", "static"):
        yield f"fn f() {{ let _: &({printer.type(inner['type'])}) = &{path}; }}"


def main(files: list[str]) -> None:
    crates = {Path(file).stem: json.loads(Path(file).read_text()) for file in sorted(files)}
    families = {name: crates.pop(name) for name in list(crates) if name.startswith(INTERNAL_PREFIXES)}
    exported = []
    public: dict[tuple[str, ...], str] = {}
    for exporter in crates.values():
        root = exporter["index"][str(exporter["root"])]
        for path, exported_id in exports(exporter, root, root["name"]):
            crate, item_id = definition(exporter, exported_id, families)
            exported.append((crate, path, item_id))
            if str(item_id) in crate["index"] and str(item_id) in crate["paths"]:
                public.setdefault(tuple(crate["paths"][str(item_id)]["path"]), path)

    lines: list[str] = []
    for crate, path, item_id in exported:
        lines.append(f"const _: () = {{ use {path} as X; }};")
        item = crate["index"].get(str(item_id))
        try:
            for check in checks(Printer(crate, public), path, item) if item else []:
                lines.append(f"const _: () = {{ {check} }};")
        except UnknownItem as unknown:
            print(f"{path}: signature not recorded, it names `{unknown}`", file=sys.stderr)

    earlier = {line for file in Path(__file__).with_name("releases").glob("*.rs") for line in file.read_text().splitlines()}
    print("// Generated by tests/public_api/record.py. Never edit.")
    print("\n".join(line for line in dict.fromkeys(lines) if line not in earlier))


if __name__ == "__main__":
    main(sys.argv[1:])
