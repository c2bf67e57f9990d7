"""Turns Python objects into the texts of parameters. It checks no text: the server does that."""

from __future__ import annotations

import datetime
import decimal
import enum
import math
import numbers
import uuid
from collections.abc import Iterable, Mapping
from typing import Any

from ._http import Json
from ._optional import is_a, load

_ON_SKY = ("point", "circle", "polygon")


def is_missing(value: Any) -> bool:
    """Return whether a value is None, or one of the ways in which NumPy, astropy and pandas mark an empty cell."""
    if value is None or type(value).__name__ in ("NAType", "NaTType"):
        return True
    if is_a(value, "numpy.datetime64") or is_a(value, "numpy.timedelta64"):
        return bool(load("numpy").isnat(value))
    can_be_masked = is_a(value, "numpy.ndarray") or is_a(value, "astropy.utils.shapes.ShapedLikeNDArray")
    return can_be_masked and not value.shape and bool(getattr(value, "mask", False))


def is_nan(value: Any) -> bool:
    if is_a(value, "astropy.units.Quantity") and not value.shape:
        value = value.value
    return (isinstance(value, float) or is_a(value, "numpy.floating")) and math.isnan(value)


def is_duration(value: object) -> bool:
    is_of_library = is_a(value, "numpy.timedelta64") or is_a(value, "astropy.time.TimeDelta")
    return is_of_library or isinstance(value, datetime.timedelta)


def is_sequence(value: Any) -> bool:
    """Return whether a value has several elements. Quantities, times and coordinates are iterable in any case."""
    if isinstance(value, (str, bytes, Mapping)):
        return False
    return bool(value.shape) if hasattr(value, "shape") else isinstance(value, Iterable)


def elements(value: Any) -> list[Any]:
    """Return the elements of a sequence, with their units, and in the same order in each process."""
    if isinstance(value, (set, frozenset)):
        return sorted(value)
    if is_a(value, "astropy.table.Column") and value.unit is not None:
        return [None if is_missing(element) else element * value.unit for element in value]
    if (is_a(value, "pandas.Series") or is_a(value, "pandas.Index")) and value.dtype.kind == "f":
        kind = getattr(value.dtype, "numpy_dtype", value.dtype)  # pandas itself would turn float32 into float
        return list(value.to_numpy(dtype=kind, na_value=math.nan))
    return list(value)


def texts(parameter: Json, value: Any) -> list[str]:
    """Return one text for each value of a parameter. The elements of an array are one value."""
    is_text = parameter.get("type", "string") in ("string", "uri")
    if is_missing(value) or is_text and is_nan(value):
        return []
    if not is_sequence(value):
        return [text(parameter, value)]

    parts = elements(value)
    if any(is_missing(part) or is_text and is_nan(part) for part in parts):
        raise ValueError(f"{parameter['name']}: an element is None or masked")
    if not parameter.get("arraysize") or parameter.get("type") in ("string", "uri"):
        return [one for part in parts for one in texts(parameter, part)]
    if parameter.get("multiplicity") not in ("1", "0..1") and all(_is_whole_array(parameter, part) for part in parts):
        return [_array(parameter, part) for part in parts]
    return [_array(parameter, parts)]


def _is_whole_array(parameter: Json, part: object) -> bool:
    is_point = _is_position(part) and parameter["arraysize"] == "2"
    return is_point or is_sequence(part) or isinstance(part, str) and len(part.split()) > 1


def _is_position(value: object) -> bool:
    return is_a(value, "astropy.coordinates.SkyCoord") or is_a(value, "astropy.coordinates.BaseCoordinateFrame")


def _check_digits(parameter: Json, value: Any) -> None:
    """Refuse a float for a whole number or a text if it is so large that it may have been rounded."""
    if parameter.get("type", "double") in ("double", "float", "size") or not math.isfinite(value):
        return
    bits = load("numpy").finfo(value.dtype).nmant + 1 if hasattr(value, "dtype") else 53
    if abs(float(value)) >= 2**bits:
        raise ValueError(
            f"{parameter['name']}: {value} is a float, which has lost the last digits of so large a whole number. "
            'Give an int. With pandas, read the column with dtype="Int64", and write df[COLUMN].iloc[0], '
            "not df.iloc[0][COLUMN]"
        )


def _array(parameter: Json, value: object) -> str:
    if is_sequence(value):
        return " ".join(_array(parameter, part) for part in elements(value))
    return text(parameter, value)


def text(parameter: Json, value: Any) -> str:
    if isinstance(value, enum.Enum):
        return text(parameter, value.value)
    if is_missing(value):
        raise ValueError(f"{parameter['name']}: an element is None or masked")
    if is_a(value, "numpy.bytes_"):
        return str(value.decode())
    if isinstance(value, float) or is_a(value, "numpy.floating"):
        _check_digits(parameter, value)
    if isinstance(value, bool) or is_a(value, "numpy.bool_"):
        return "true" if value else "false"
    if is_a(value, "astropy.units.Quantity"):
        return _quantity(parameter, value)
    if is_duration(value):
        return _duration(parameter, value)
    if isinstance(value, (str, numbers.Integral, decimal.Decimal, uuid.UUID)) or is_a(value, "numpy.floating"):
        return str(value)  # a float32 keeps its own digits: 0.1, not 0.10000000149
    if isinstance(value, numbers.Real):
        return repr(float(value))
    if isinstance(value, datetime.date) or is_a(value, "numpy.datetime64") or is_a(value, "astropy.time.Time"):
        return _time(parameter, value)
    if _is_position(value):
        return _position(parameter, load("astropy.coordinates").SkyCoord(value))
    if is_a(value, "numpy.ndarray"):
        return text(parameter, value[()])
    raise TypeError(f"{parameter['name']}: cannot send a {type(value).__name__}; give a number or a string")


def _quantity(parameter: Json, value: Any) -> str:
    units, name, xtype = load("astropy.units"), parameter["name"], parameter.get("xtype")
    if xtype in ("hms", "dms") and value.unit.is_equivalent("deg"):
        angle = load("astropy.coordinates").Angle(value)
        return str(angle.to_string("hourangle" if xtype == "hms" else "deg", sep=":", pad=True, precision=8))

    wanted = parameter.get("unit") or ("deg" if xtype in _ON_SKY else "")
    if not wanted and value.unit != units.one:
        raise ValueError(f"{name} has no unit, so {value} cannot be converted; give a number as its description says")
    unit = _unit(name, wanted)
    if value.unit == unit or unit == units.mag and isinstance(value, units.Magnitude):  # such as ABmag
        return text(parameter, getattr(value, "unmasked", value).value)
    try:
        return f"{value.to_value(unit):.15g}"  # the last digits are noise of the conversion
    except units.UnitsError:
        raise ValueError(f"{name} is in {wanted}, and {value} cannot be converted to that") from None


def _unit(name: str, text: str) -> Any:
    units = load("astropy.units")
    for notation in ("generic", "vounit", "cds"):
        unit = units.Unit(text, format=notation, parse_strict="silent")
        if not isinstance(unit, units.UnrecognizedUnit):
            return unit
    raise ValueError(f"{name} is in {text}, which astropy does not know; give a number in that unit")


def _duration(parameter: Json, value: Any) -> str:
    if isinstance(value, datetime.timedelta):
        seconds = value.total_seconds()
    elif is_a(value, "numpy.timedelta64"):
        seconds = float(value / load("numpy").timedelta64(1, "s"))
    else:
        seconds = float(value.sec)

    if parameter.get("unit") == "s":
        return f"{seconds:.15g}"
    units = load("astropy.units")
    if units is None:
        raise TypeError(f"{parameter['name']} is not in seconds; give a number, or install astropy to convert the time")
    return _quantity(parameter, seconds * units.s)


def _time(parameter: Json, value: Any) -> str:
    if parameter.get("type", "string") != "string":
        raise TypeError(f"{parameter['name']} is a number, not a time; pass what the code expects, such as time.mjd")
    if is_a(value, "astropy.time.Time"):
        utc = value.utc.copy()
        utc.precision = 9
        return str(utc.isot).rstrip("0").rstrip(".")
    if isinstance(value, datetime.datetime) and value.tzinfo:
        value = value.astimezone(datetime.timezone.utc).replace(tzinfo=None)
    return value.isoformat() if isinstance(value, datetime.date) else str(value)


def _position(parameter: Json, value: Any) -> str:
    ucd = parameter.get("ucd", "").lower()
    if not parameter.get("arraysize") or any(frame in ucd for frame in ("ecliptic", "supergalactic", "az.", "earth")):
        raise TypeError(
            f"{parameter['name']} is not an equatorial or galactic position; pass a value such as position.ra"
        )
    sky = (value.galactic if "pos.galactic" in ucd else value.icrs).spherical
    return _quantity(parameter, sky.lon) + " " + _quantity(parameter, sky.lat)
