import { symbolOf } from "./symbols";

/** The decorative icon for a step or connector type. */
export function KindIcon({ type, size = 18 }: { type: string; size?: number }) {
  const { shape: Shape, color } = symbolOf(type);
  const style = { "--brand": color, flexShrink: 0, width: size, height: size };
  if (typeof Shape === "string")
    return <span aria-hidden className="logo branded" style={{ ...style, maskImage: `url("${Shape}")` }} />;
  return <Shape aria-hidden stroke={1.6} className={color ? "branded" : ""} style={style} />;
}

/** The icon on a square backdrop, for cards and rows. */
export function KindTile({ type }: { type: string }) {
  return (
    <span className="icon-tile">
      <KindIcon type={type} size={22} />
    </span>
  );
}
