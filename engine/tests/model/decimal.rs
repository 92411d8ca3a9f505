//! Exact decimal arithmetic for sums.

use super::json::ModelJson;

/// A decimal number.
#[derive(Clone, Copy, Default)]
pub(super) struct ExactDecimal {
    pub(super) units: i128,
    pub(super) scale: u32,
}

impl ExactDecimal {
    /// Parses a number or a numeric string. Returns `None` for a missing or null field.
    pub(super) fn parse(value: Option<&ModelJson>) -> Result<Option<Self>, ()> {
        let text = match value {
            None | Some(ModelJson::Null) => return Ok(None),
            Some(ModelJson::Number(text) | ModelJson::Text(text)) => text,
            Some(_) => return Err(()),
        };
        let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let fraction = digits
            .split_once('.')
            .map_or(0, |(_, fraction)| fraction.len() as u32);
        let exponent: u32 = exponent.parse().map_err(|_| ())?;
        let units: i128 = digits.replace('.', "").parse().map_err(|_| ())?;
        Ok(Some(Self {
            units: units * 10_i128.pow(exponent.saturating_sub(fraction)),
            scale: fraction.saturating_sub(exponent),
        }))
    }

    pub(super) fn plus(self, other: Self) -> Self {
        let scale = self.scale.max(other.scale);
        let units = |value: Self| value.units * 10_i128.pow(scale - value.scale);
        Self {
            units: units(self) + units(other),
            scale,
        }
    }

    pub(super) fn json(self) -> ModelJson {
        let scale = self.scale as usize;
        let digits = format!("{:0>width$}", self.units.abs(), width = scale + 1);
        let (integer, fraction) = digits.split_at(digits.len() - scale);
        let sign = if self.units < 0 { "-" } else { "" };
        let point = if scale > 0 { "." } else { "" };
        ModelJson::Number(format!("{sign}{integer}{point}{fraction}"))
    }
}
